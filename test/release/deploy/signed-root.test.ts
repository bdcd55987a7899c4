/**
 * The files in deploy/dns with resolvers that validate DNSSEC. The real root zone is signed, and proves that `internal.`
 * does not exist, so a resolver has a reason to reject a forwarded zone. Knot plays that root here.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { findProgram, QUORATE, requireBoth, requireFound } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { copyDeployFile, DEPLOY } from "./files.ts";
import { FORWARDING, prepareResolved, resolvedTools } from "./resolved.ts";

const RESOLVER = "192.0.2.1";
const ROOT = "192.0.2.2";
/** The recursive resolver behind dnsmasq and systemd-resolved, which only forward. */
const UPSTREAM = "192.0.2.3";
const SERVICE = "192.0.2.53";
const MEMBER = "10.0.1.10";

const ROOT_SERVER = `. 3600 NS ns.root.example.\nns.root.example. 3600 A ${ROOT}\n`;
const ROOT_ZONE = `. 3600 SOA ns.root.example. admin.root.example. 1 3600 600 86400 3600\n${ROOT_SERVER}`;

/** Starts the signed root, and a service with one token. `program` is the path of the resolver under test. */
async function openInternet(context: TestContext, resolver: string, zone = "discovery.internal") {
  const servers = requireBoth(findProgram("knotd"), findProgram("unbound"));
  const tools = requireBoth(requireBoth(namespaces, findProgram("dig")), servers);
  const found = findProgram(resolver, ["/usr/sbin", "/lib/systemd", join(DEPLOY, "../.cache")]);
  const [lab, [program, [, [knotd, unbound]]]] = openLab(context, requireBoth(found, tools));
  const addresses = [RESOLVER, ROOT, UPSTREAM, SERVICE];
  const place = await openNamespace(lab, { addresses, nameserver: RESOLVER });
  const write = (name: string, text: string): string => {
    writeFileSync(join(lab.dir, name), text);
    return join(lab.dir, name);
  };

  const knotConfig = write(
    "knot.conf",
    `server:\n  listen: ${ROOT}@53\n  rundir: "${lab.dir}"\ndatabase:\n  storage: "${lab.dir}"
log:\n  - target: stderr\n    any: info
zone:\n  - domain: .\n    file: "${write("root.zone", ROOT_ZONE)}"\n    dnssec-signing: on\n`,
  );
  const root = lab.start("root", knotd, ["-c", knotConfig], { place });
  await root.waitForOutput(/\] loaded, serial/);
  await root.waitForOutput(/server started/);
  const records = await lab.ok("keymgr", ["-c", knotConfig, ".", "ds"]);
  /** The key tag, algorithm, digest type and digest of the root's key. */
  const anchor = /(?<=DS ).*/.exec(records)?.[0] ?? "";
  const hints = write("root.hints", ROOT_SERVER);

  const flags = ["--dns-zone", zone, "--dns-name-server-address", SERVICE];
  const service = await Quorate.start(lab, { place, port: 8087, dns: `${SERVICE}:53`, flags });
  const domain = await service.fetchDomain(await service.newToken(`member=m=http://${MEMBER}:2380`));

  const startUnbound = async (address: string, more = ""): Promise<Program> => {
    const config = write(
      "main.conf",
      `server:
  interface: ${address}
  access-control: 0.0.0.0/0 allow
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  root-hints: "${hints}"
  trust-anchor: ". DS ${anchor}"
${more}\n`,
    );
    const started = lab.start("unbound", unbound, ["-d", "-c", config], { place });
    await started.waitForOutput(/start of service/);
    return started;
  };
  const dig = (name: string): Promise<string> =>
    lab.run("dig", ["+tries=1", "+time=5", name], { place }).then(({ output }) => output);
  /** Looks up the member, after the resolver has validated and cached the root's denial of the top-level domain. */
  const lookUpMember = async (): Promise<string> => {
    const other = `host.docker.${zone.split(".").at(-1)}`;
    await expect.poll(() => dig(other)).toMatch(/status: NXDOMAIN.*\n;; flags:[^;]* ad[ ;]/);
    return dig(`m.${domain}`);
  };
  const runDoctor = async (): Promise<string> =>
    (await lab.run(QUORATE, ["doctor", domain], { place })).output;
  return { lab, place, program, write, anchor, hints, startUnbound, lookUpMember, runDoctor };
}

function expectForwardingAdvice(report: string): void {
  expect(report).toMatch(/DNSSEC.*`quorate docs host\/dns forward-the-zone`/);
  expect(report).not.toContain("check the delegation");
}

test("a validating unbound resolves the zone, and doctor explains the failure without harden-below-nxdomain", async (context) => {
  const { lab, startUnbound, lookUpMember, runDoctor } = await openInternet(context, "unbound");
  const file = copyDeployFile(lab, "dns/unbound.conf");
  const resolver = await startUnbound(RESOLVER, `include: "${file}"`);
  expect(await lookUpMember()).toContain(MEMBER);
  await resolver.stop();

  copyDeployFile(lab, "dns/unbound.conf", { "harden-below-nxdomain: no": "" });
  await startUnbound(RESOLVER, `include: "${file}"`);
  expect(await lookUpMember()).toContain("status: NXDOMAIN");
  expectForwardingAdvice(await runDoctor());
});

test("a validating BIND resolves the zone, and doctor explains the failure without validate-except", async (context) => {
  const { lab, place, program, write, anchor, hints, lookUpMember, runDoctor } = await openInternet(
    context,
    "named",
  );
  const parent = copyDeployFile(lab, "dns/example.com.zone");
  const zones = copyDeployFile(lab, "dns/named.conf.local", { "/etc/bind/example.com.zone": parent });
  const startBind = (options: string): Program => {
    const config = write(
      "named.conf",
      `options { directory "${lab.dir}"; pid-file none; session-keyfile none; dnssec-validation yes;
  listen-on { ${RESOLVER}; }; listen-on-v6 { none; }; allow-recursion { any; }; ${options} };
controls { };
trust-anchors { . static-ds ${anchor.replace(/\w+$/, '"$&"')}; };
zone "." { type hint; file "${hints}"; };
include "${zones}";\n`,
    );
    return lab.start("named", program, ["-g", "-c", config], { place });
  };
  const resolver = startBind(`include "${copyDeployFile(lab, "dns/named.conf.options")}";`);
  expect(await lookUpMember()).toContain(MEMBER);
  await resolver.stop();

  startBind("");
  expect(await lookUpMember()).toContain("status: SERVFAIL");
  expectForwardingAdvice(await runDoctor());
});

test("a validating dnsmasq resolves the zone", async (context) => {
  const { lab, place, program, anchor, startUnbound, lookUpMember } = await openInternet(context, "dnsmasq");
  await startUnbound(UPSTREAM);
  const args = [
    "--keep-in-foreground",
    "--user=root",
    "--pid-file=",
    `--conf-file=${copyDeployFile(lab, "dns/dnsmasq.conf")}`,
    `--listen-address=${RESOLVER}`,
    "--bind-interfaces",
    "--no-resolv",
    `--server=${UPSTREAM}`,
    "--dnssec",
    `--trust-anchor=.,${anchor.replaceAll(" ", ",")}`,
  ];
  lab.start("dnsmasq", program, args, { place });
  expect(await lookUpMember()).toContain(MEMBER);
});

test.for(["discovery.internal", "discovery.acme"])(
  "a validating systemd-resolved resolves %s, and still validates other names",
  async (zone, context) => {
    requireFound(context, resolvedTools);
    const internet = await openInternet(context, "systemd-resolved", zone);
    const { lab, place, program, write, anchor } = internet;
    await internet.startUnbound(UPSTREAM);
    write("root.positive", `. IN DS ${anchor}\n`);
    const [command, ...args] = prepareResolved(lab, program, {
      upstream: UPSTREAM,
      settings: `DNSStubListenerExtra=${RESOLVER}\nDNSSEC=yes`,
      replaced: { "discovery.internal": zone },
    });
    await lab.start("systemd-resolved", command, args, { place }).waitForOutput(FORWARDING);
    expect(await internet.lookUpMember()).toContain(MEMBER);
  },
);
