/**
 * etcd bootstraps through common name servers, configured with the files in deploy/dns. BIND and Knot serve the
 * delegating parent zone. BIND, unbound, dnsmasq, CoreDNS and systemd-resolved act as the machine's resolver.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, type Found, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { Machine, openHub, probeMachines } from "#test/support/lab/machine.ts";
import { namespaces, openNamespace, UNSHARE } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { copyDeployFile, DEPLOY } from "./files.ts";
import { FORWARDING, prepareResolved, RESOLVED_PLACES, resolvedTools } from "./resolved.ts";

const QUORATE = "192.0.2.53";
const SERVER = "192.0.2.1";
const UPSTREAM = "192.0.2.3";
/** Names that a resolver must keep asking its upstream about. The last two only look like the service's. */
const OTHER_NAMES = ["www.example.org", "git.corp.internal", "x.mydiscovery.internal"];
const OTHER_ADDRESS = "93.184.216.34";
const MEMBER = "10.0.1.10";
const DELEGATED = "d.example.com";
const FORWARDED = "discovery.internal";

interface Kind {
  readonly program: string;
  /** The folders to search if the program is not on the PATH. */
  readonly places?: readonly string[];
  readonly needs?: Found<unknown>;
  /** The quorate zones that it resolves. */
  readonly zones: readonly string[];
  /**
   * Writes a machine's base configuration plus the file from deploy/.
   * @returns the command that checks the configuration, if any, and the command that runs the server.
   */
  readonly prepare: (
    lab: Lab,
    program: string,
  ) => { readonly check?: readonly string[]; readonly run: readonly [string, ...string[]] };
}

function write(lab: Lab, name: string, text: string): string {
  const file = join(lab.dir, name);
  writeFileSync(file, text);
  return file;
}

const bind: Kind = {
  program: "named",
  zones: [DELEGATED, FORWARDED],
  prepare(lab, program) {
    const zone = copyDeployFile(lab, "dns/example.com.zone");
    const file = copyDeployFile(lab, "dns/named.conf.local", { "/etc/bind/example.com.zone": zone });
    const config = write(
      lab,
      "named.conf",
      // The root servers are unreachable here, so it cannot fetch DNSSEC keys.
      `options { directory "${lab.dir}"; pid-file none; session-keyfile none; dnssec-validation no;
  listen-on { ${SERVER}; }; listen-on-v6 { none; }; allow-recursion { any; };
  forwarders { ${UPSTREAM}; }; forward only; };
controls { };
include "${file}";\n`,
    );
    return { check: ["named-checkconf", "-z", config], run: [program, "-g", "-c", config] };
  },
};

const unbound: Kind = {
  program: "unbound",
  zones: [FORWARDED],
  prepare(lab, program) {
    const config = write(
      lab,
      "main.conf",
      `server:
  interface: ${SERVER}
  access-control: 0.0.0.0/0 allow
  private-address: 10.0.0.0/8
  username: ""
  chroot: ""
  directory: "${lab.dir}"
  pidfile: ""
  use-syslog: no
forward-zone:
  name: "."
  forward-addr: ${UPSTREAM}
remote-control:
  control-enable: no
include: "${copyDeployFile(lab, "dns/unbound.conf")}"\n`,
    );
    return { check: ["unbound-checkconf", config], run: [program, "-d", "-c", config] };
  },
};

const dnsmasq: Kind = {
  program: "dnsmasq",
  zones: [FORWARDED],
  prepare(lab, program) {
    const file = `--conf-file=${copyDeployFile(lab, "dns/dnsmasq.conf")}`;
    const machine = [`--listen-address=${SERVER}`, "--bind-interfaces", "--no-resolv", "--stop-dns-rebind"];
    return {
      check: ["dnsmasq", "--test", file],
      run: [
        program,
        "--keep-in-foreground",
        "--user=root",
        "--pid-file=",
        file,
        ...machine,
        `--server=${UPSTREAM}`,
      ],
    };
  },
};

const coredns: Kind = {
  program: "coredns",
  zones: [FORWARDED],
  prepare(lab, program) {
    const block = readFileSync(join(DEPLOY, "dns/Corefile"), "utf8");
    const own = `. {\n    forward . ${UPSTREAM}\n}\n`;
    // The service has port 53 of another address in this namespace, so CoreDNS must not listen on all of them.
    const config = write(lab, "Corefile", `${own}${block}`.replaceAll("{\n", `{\n    bind ${SERVER}\n`));
    return { run: [program, "-conf", config] };
  },
};

const resolved: Kind = {
  program: "systemd-resolved",
  places: RESOLVED_PLACES,
  needs: resolvedTools,
  zones: [FORWARDED],
  prepare: (lab, program) => ({
    run: prepareResolved(lab, program, { upstream: UPSTREAM, settings: `DNSStubListenerExtra=${SERVER}` }),
  }),
};

/** Starts the name server behind the resolver, which knows every name but those of the service. */
function startUpstream(lab: Lab, program: string, place: Place): void {
  const flags = [
    "--keep-in-foreground",
    "--user=root",
    "--pid-file=",
    "--conf-file=/dev/null",
    "--no-resolv",
  ];
  const names = OTHER_NAMES.map((name) => `--address=/${name}/${OTHER_ADDRESS}`);
  const listen = [`--listen-address=${UPSTREAM}`, "--bind-interfaces", "--local=/#/"];
  lab.start("upstream", program, [...flags, ...listen, ...names], { place });
}

/** A namespace whose resolver is the server's address. */
async function openResolverNamespace(lab: Lab): Promise<Place> {
  return openNamespace(lab, { addresses: [QUORATE, SERVER, UPSTREAM, MEMBER], nameserver: SERVER });
}

const requireNamespaces = <T>(found: Found<T>): Found<T> =>
  namespaces.type === "missing" ? namespaces : found;

const dig = findProgram("dig");

async function query(lab: Lab, place: Place, ...question: readonly string[]): Promise<string> {
  return eventually(`${SERVER} answers`, async () => {
    const answer = await lab.ok("dig", [`@${SERVER}`, "+tries=1", "+time=2", ...question], { place });
    return answer === "" ? undefined : answer.replaceAll(/[ \t]+/g, " ");
  });
}

const KINDS = [bind, unbound, dnsmasq, coredns, resolved];

test.for(KINDS)("etcd boots through $program, which still resolves other names", async (kind, context) => {
  const tools = requireBoth(findProgram("dnsmasq"), requireBoth(dig, kind.needs ?? dig));
  const [lab, [program, [etcd, [upstream]]]] = openLab(
    context,
    requireNamespaces(requireBoth(findProgram(kind.program, kind.places), requireBoth(etcd35, tools))),
  );
  const { check, run } = kind.prepare(lab, program);
  if (check !== undefined) {
    const [checker = "", ...checked] = check;
    await lab.ok(checker, checked);
  }

  const place = await openResolverNamespace(lab);
  startUpstream(lab, upstream, place);
  const flags = ["--dns-zone", kind.zones.join(","), "--dns-name-server-address", QUORATE];
  const service = await Quorate.start(lab, { place, port: 8087, dns: `${QUORATE}:53`, flags });
  const [command, ...args] = run;
  lab.start(kind.program, command, args, { place });
  const url = await service.newToken(`size=1&member=infra0=http://${MEMBER}:2380`);
  const inFirstZone = await service.fetchDomain(url);
  for (const zone of kind.zones) {
    const domain = inFirstZone.replace(kind.zones[0] ?? "", zone);
    const peers = await query(lab, place, "+short", "SRV", `_etcd-server._tcp.${domain}`);
    expect(peers).toMatch(/^0 1 2380 infra0\./);
    const { program: member } = await startMember(lab, etcd, {
      name: "infra0",
      host: MEMBER,
      place,
      clientPort: 2379,
      peerPort: 2380,
      dataDir: join(lab.dir, zone),
      flags: ["--discovery-srv", domain],
    });
    await member.waitForOutput(READY);
    await member.stop("SIGKILL");
  }
  for (const name of OTHER_NAMES) expect(await query(lab, place, "+short", name)).toBe(OTHER_ADDRESS);
});

// systemd-resolved sends a link's queries through that link unless the server is on this machine, so the service must be on another.
test("systemd-resolved asks a service on another machine about its zone only, and keeps it from containers", async (context) => {
  const tools = requireBoth(resolvedTools, requireBoth(dig, probeMachines(UNSHARE)));
  const [lab, [program, [[, [, upstream]]]]] = openLab(
    context,
    requireBoth(findProgram("systemd-resolved", RESOLVED_PLACES), tools),
  );
  const place = await openHub(lab);
  await lab.ok("sh", ["-ec", `for each in ${SERVER} ${UPSTREAM}; do ip address add $each dev lo; done`], {
    place,
  });
  startUpstream(lab, upstream, place);
  const machine = new Machine(lab, "service", "10.0.0.53", place);
  await machine.plugIn();
  await Quorate.start(lab, { place: machine, port: 8087, dns: `${machine.address}:53` });
  const [command, ...args] = prepareResolved(lab, program, {
    upstream: UPSTREAM,
    settings: `DNSStubListenerExtra=${SERVER}`,
    replaced: { [QUORATE]: machine.address },
  });
  const resolver = lab.start("systemd-resolved", command, args, { place });
  await resolver.waitForOutput(FORWARDING);
  expect(resolver.output.match(/(?<=^nameserver ).*/gm)).toEqual([UPSTREAM]);
  expect(await query(lab, place, "+short", `ns.${FORWARDED}`)).toBe(machine.address);

  // A query that also went to the service would now wait for it, or get its refusal.
  await machine.unplug();
  expect(await query(lab, place, "missing.example.org")).toContain("status: NXDOMAIN");
  for (const name of OTHER_NAMES) expect(await query(lab, place, "+short", name)).toBe(OTHER_ADDRESS);
});

test("Knot refers queries for the delegated zone to quorate", async (context) => {
  const [lab, [knotd]] = openLab(context, requireNamespaces(requireBoth(findProgram("knotd"), dig)));
  const zone = copyDeployFile(lab, "dns/example.com.zone");
  const file = copyDeployFile(lab, "dns/knot-zone.conf", { "/etc/knot/example.com.zone": zone });
  const config = write(
    lab,
    "knot.conf",
    `server:
    listen: ${SERVER}@53
    rundir: "${lab.dir}"
database:
    storage: "${lab.dir}"
include: "${file}"\n`,
  );
  await lab.ok("knotc", ["-c", config, "conf-check"]);
  const place = await openResolverNamespace(lab);
  lab.start("knotd", knotd, ["-c", config], { place });
  const question = ["+norecurse", "+noall", "+authority", "+additional", `_etcd-server._tcp.x.${DELEGATED}`];
  expect((await query(lab, place, ...question)).split("\n")).toEqual([
    `${DELEGATED}. 3600 IN NS ns.${DELEGATED}.`,
    `ns.${DELEGATED}. 3600 IN A ${QUORATE}`,
  ]);
});
