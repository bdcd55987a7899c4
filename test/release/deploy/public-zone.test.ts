/**
 * The zone of `quorate serve --public`, delegated as docs/host/public.md says, and seen by other people's
 * programs. BIND is the root of a namespace that has no route to the outside.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import type { Finding, ReportSection } from "#cli/doctor/finding.ts";
import { findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";

/** Zonemaster rejects private and documentation addresses, so these are from the test ranges of AMPRNet and 6bone. */
const ROOT = "44.128.0.1";
const SERVICE = "44.128.0.53";
const SERVICE_V6 = "3ffe::53";
const RESOLVER = "127.0.0.53";
const UPSTREAM = "127.0.0.54";
const MEMBER = "10.0.1.10";
const HOST = "discovery.example.com";
const ZONE = `d.${HOST}`;
const LOCAL_URL = "http://127.0.0.1:8087";
const DELEGATION = `${ZONE}. IN NS ${HOST}.`;

const SOA = "$TTL 3600\n@ SOA a.root.test. admin.root.test. 1 14400 3600 604800 300\n@ NS a.root.test.\n";
/** The reverse records are the hosting provider's part. */
const ROOT_ZONE = `${SOA}a.root.test. A ${ROOT}
example.com. NS a.root.test.
53.0.128.44.in-addr.arpa. PTR ${HOST}.
3.5.${"0.".repeat(26)}e.f.f.3.ip6.arpa. PTR ${HOST}.\n`;
const PARENT_ZONE = `${SOA}@ MX 10 mail\nmail A ${ROOT}\n${HOST}. A ${SERVICE}\n${HOST}. AAAA ${SERVICE_V6}\n`;

interface Internet {
  readonly lab: Lab;
  readonly place: Place;
  /** The path of a root hints file. */
  readonly hints: string;
}

function write(lab: Lab, name: string, text: string): string {
  const file = join(lab.dir, name);
  writeFileSync(file, text);
  return file;
}

/** Starts the root and the parent zone, or skips the test if one of the programs is missing. */
async function openInternet(
  context: TestContext,
  programs: readonly string[],
  delegation = DELEGATION,
): Promise<Internet> {
  const missing = programs.map((name) => findProgram(name)).find(({ type }) => type === "missing");
  const [lab, [named]] = openLab(context, requireBoth(missing ?? findProgram("named"), namespaces));
  const place = await openNamespace(lab, {
    addresses: [ROOT, SERVICE, SERVICE_V6, MEMBER],
    nameserver: RESOLVER,
  });
  const config = `options { directory "${lab.dir}"; pid-file none; session-keyfile none; dnssec-validation no;
  recursion no; notify no; listen-on { ${ROOT}; }; listen-on-v6 { none; }; };
controls { };
zone "." { type primary; file "${write(lab, "root.zone", ROOT_ZONE)}"; };
zone "example.com" { type primary; file "${write(lab, "parent.zone", `${PARENT_ZONE}${delegation}\n`)}"; };\n`;
  const root = lab.start("named", named, ["-g", "-c", write(lab, "named.conf", config)], { place });
  await root.waitForOutput(/all zones loaded[^]*running/);
  const hints = write(lab, "root.hints", `. 3600 NS a.root.test.\na.root.test. 3600 A ${ROOT}\n`);
  return { lab, place, hints };
}

/** Starts the service, which skips the root's address because its port is taken. */
async function serve({ lab, place }: Internet, ...flags: readonly string[]): Promise<Program> {
  const args = ["serve", `--public=${HOST}`, `--data-dir=${join(lab.dir, "data")}`, ...flags];
  const service = lab.start("quorate", QUORATE, args, { place });
  await service.waitForOutput(/"records":/);
  return service;
}

/** Creates a token with one member, and returns its domain. */
async function createDomain({ lab, place }: Internet): Promise<string> {
  const query = `size=1&member=infra0=http://${MEMBER}:2380`;
  const url = await lab.ok("curl", ["-fsS", `${LOCAL_URL}/new?${query}`], { place });
  return lab.ok("curl", ["-fsS", `${LOCAL_URL}${new URL(url).pathname}?domain`], { place });
}

/** Transfers the zone, and returns what `named-checkzone` says about it. */
async function checkZone({ lab, place }: Internet): Promise<string> {
  const zone = await lab.ok("dig", [`@${SERVICE}`, "+onesoa", ZONE, "AXFR"], { place });
  const file = write(lab, "transferred.zone", `${zone}\n`);
  return (await lab.run("named-checkzone", ["-i", "local", "-k", "fail", ZONE, file], { place })).output;
}

/** Returns the tags of Zonemaster's messages at the level NOTICE and above, sorted. */
async function runZonemaster({ lab, place, hints }: Internet): Promise<string[]> {
  const args = [`--hints=${hints}`, "--level=NOTICE", "--raw", ZONE];
  const output = await lab.ok("zonemaster-cli", args, { place });
  return output
    .split("\n")
    .map((line) => line.trim().split(/\s+/)[2] ?? line)
    .toSorted();
}

/** Returns doctor's findings about DNS. */
async function runDoctor({ lab, place }: Internet, subject: string): Promise<readonly Finding[]> {
  const { output } = await lab.run(QUORATE, ["doctor", "--json", "--timeout=60s", subject], { place });
  const { sections } = JSON.parse(output) as { sections: ReportSection[] };
  return sections.filter(({ name }) => name === "dns").flatMap(({ findings }) => findings);
}

/** Starts an unbound that resolves from the root. @param settings More lines for its `server` section. */
async function startUnbound(internet: Internet, address: string, ...settings: string[]): Promise<Program> {
  const { lab, place, hints } = internet;
  const config = `server:
  interface: ${address}
  root-hints: "${hints}"
  local-zone: "test." nodefault
  module-config: iterator
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  ${settings.join("\n  ")}\n`;
  const unbound = lab.start("unbound", "unbound", ["-d", "-c", write(lab, "unbound.conf", config)], {
    place,
  });
  await unbound.waitForOutput(/start of service/);
  return unbound;
}

/** Starts a dnsmasq that forwards to UPSTREAM. @param settings The lines of its configuration file. */
async function startDnsmasq({ lab, place }: Internet, ...settings: string[]): Promise<Program> {
  const file = `--conf-file=${write(lab, "dnsmasq.conf", `${settings.join("\n")}\n`)}`;
  const machine = [
    `--listen-address=${RESOLVER}`,
    "--bind-interfaces",
    "--no-resolv",
    `--server=${UPSTREAM}`,
  ];
  const dnsmasq = lab.start("dnsmasq", "dnsmasq", ["--no-daemon", file, ...machine], { place });
  await dnsmasq.waitForOutput(/using nameserver/);
  return dnsmasq;
}

const UNSIGNED = ["NEITHER_DNSKEY_NOR_DS", "NOT_SIGNED"];
const SINGLE_NAME_SERVER = ["", "IPV4_", "IPV6_"].flatMap((family) => [
  `NOT_ENOUGH_${family}NS_CHILD`,
  `NOT_ENOUGH_${family}NS_DEL`,
]);

test("Zonemaster only finds that the zone is unsigned and has a single name server", async (context) => {
  const internet = await openInternet(context, ["zonemaster-cli"]);
  const service = await serve(internet, "--contact=ops@example.com");
  expect(service.output).toContain(`"records":["${DELEGATION}"]`);
  expect(service.output).not.toContain("--dns-name-server-address");
  expect(await runZonemaster(internet)).toEqual([...UNSIGNED, ...SINGLE_NAME_SERVER].toSorted());
});

test("named-checkzone accepts the zone, whose mailbox is that of --contact", async (context) => {
  const internet = await openInternet(context, ["dig", "named-checkzone"]);
  await serve(internet, "--contact=first.last@example.com", `--dns-allow-transfer=${SERVICE}`);
  await createDomain(internet);
  expect(await checkZone(internet)).toMatch(/^zone \S+ loaded serial \d+\nOK\n$/);
  const { lab, place } = internet;
  expect(await lab.ok("dig", [`@${SERVICE}`, "+short", ZONE, "SOA"], { place })).toContain(
    `${HOST}. first\\.last.example.com. `,
  );
});

test("the log and doctor report a name server without an address, and their advice works", async (context) => {
  const server = `ns.${ZONE}`;
  const delegation = `${ZONE}. NS ${server}.\n${server}. A ${SERVICE}`;
  const internet = await openInternet(context, ["dig", "named-checkzone", "unbound"], delegation);
  const flags = [`--dns-name-server=${server}`, `--dns-allow-transfer=${SERVICE}`];
  const broken = await serve(internet, ...flags);
  const resolver = await startUnbound(internet, RESOLVER);
  expect(await checkZone(internet)).toContain("has no address records");
  expect(broken.output).toMatch(new RegExp(`"warn".*--dns-name-server-address.*"${server}"`));
  expect(await runDoctor(internet, LOCAL_URL)).toMatchObject([
    { code: "name_server_nameless", fix: expect.stringContaining("--dns-name-server-address") },
  ]);

  await Promise.all([broken.stop("SIGTERM"), resolver.stop("SIGTERM")]);
  const repaired = await serve(internet, ...flags, `--dns-name-server-address=${SERVICE}`);
  await startUnbound(internet, RESOLVER);
  expect(await checkZone(internet)).toMatch(/\nOK\n$/);
  expect(repaired.output).not.toContain("--dns-name-server-address");
  expect(await runDoctor(internet, LOCAL_URL)).toEqual([]);
});

test.for([
  {
    name: "unbound",
    start: (internet: Internet, ...more: string[]) =>
      startUnbound(internet, RESOLVER, "private-address: 10.0.0.0/8", ...more),
    setting: /`(private-domain: [^`]+)`/,
  },
  {
    name: "dnsmasq",
    start: (internet: Internet, ...more: string[]) => startDnsmasq(internet, "stop-dns-rebind", ...more),
    setting: /`(rebind-domain-ok=[^`]+)`/,
  },
])(
  "doctor and a node name the rebinding protection of $name, and the advice works",
  async (kind, context) => {
    const internet = await openInternet(context, ["unbound", kind.name]);
    const { lab, place } = internet;
    await serve(internet);
    if (kind.name === "dnsmasq") await startUnbound(internet, UPSTREAM);
    const resolver = await kind.start(internet);
    const domain = await createDomain(internet);
    const peerUrl = `http://${MEMBER}:2380`;
    const flags = [
      `--data-dir=${join(lab.dir, "node")}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    ];
    const startNode = (): Program =>
      lab.start("node", QUORATE, ["node", `--discovery-srv=${domain}`, ...flags], { place });
    const findings = await runDoctor(internet, domain);
    expect(findings).toMatchObject([{ code: "rebinding_protection", severity: "error" }]);
    const node = startNode();
    await node.waitForOutput(/"warn".*rebinding protection/);
    await node.stop("SIGKILL");

    await resolver.stop("SIGTERM");
    await kind.start(internet, kind.setting.exec(findings[0]?.fix ?? "")?.[1] ?? "");
    await startNode().waitForOutput(READY);
    expect(await runDoctor(internet, domain)).toEqual([]);
  },
);
