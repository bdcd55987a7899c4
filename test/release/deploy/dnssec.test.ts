/** quorate as a hidden primary, Knot signing its zone with deploy/dns/knot-signer.conf, and a validating unbound. */
import { hash } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { copyDeployFile, MEMBERS, startMembers } from "./files.ts";

const ZONE = "d.example.com";
const SIGNER = "192.0.2.53";
const PARENT = "192.0.2.1";
const RESOLVER = "192.0.2.2";
const LISTED = `size=3&${MEMBERS.map((host, i) => `member=infra${i}=http://${host}:2380`).join("&")}`;
const VALIDATED = /status: NOERROR.*\n;; flags:[^;]* ad[ ;]/;

/** Follows the guide: starts the service and Knot, and puts the zone's DS record into the signed parent zone. */
async function deploy(context: TestContext) {
  const servers = requireBoth(findProgram("knotd"), findProgram("unbound"));
  const needed = requireBoth(requireBoth(etcd35, namespaces), requireBoth(servers, findProgram("dig")));
  const [lab, [[etcd], [[knotd, unbound]]]] = openLab(context, needed);
  const addresses = [SIGNER, PARENT, RESOLVER, ...MEMBERS];
  const place = await openNamespace(lab, { addresses, nameserver: RESOLVER });

  const startKnot = async (name: string, settings: string, ready: RegExp) => {
    const dir = join(lab.dir, name);
    mkdirSync(dir);
    const config = join(dir, "knot.conf");
    writeFileSync(
      config,
      `server:\n  rundir: "${dir}"\ndatabase:\n  storage: "${dir}"\nlog:\n  - target: stderr\n    any: info
template:\n  - id: default\n    storage: "${dir}"\n${settings}\n`,
    );
    const program = lab.start(name, knotd, ["-c", config], { place });
    await program.waitForOutput(ready);
    await program.waitForOutput(/server started/);
    const readDs = (zone: string): Promise<string> => lab.ok("keymgr", ["-c", config, zone, "ds"]);
    return { program, dir, config, readDs };
  };
  const serveFile = (name: string, address: string, zone: string, file: string, more = "") =>
    startKnot(
      name,
      `server:\n  listen: ${address}@53\nzone:\n  - domain: ${zone}\n    file: "${file}"\n${more}`,
      /\] loaded, serial/,
    );

  const flags = [
    "--dns-secondary=127.0.0.1:8054",
    `--dns-zone=${ZONE}`,
    `--dns-name-server-address=${SIGNER}`,
  ];
  const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:8053", flags });
  const include = `include: "${copyDeployFile(lab, "dns/knot-signer.conf")}"`;
  const signer = await startKnot("signer", include, /zone updated/);
  const parentZone = copyDeployFile(lab, "dns/example.com.zone");
  appendFileSync(parentZone, `${await signer.readDs(ZONE)}\n`);
  const parent = await serveFile("parent", PARENT, "example.com", parentZone, "    dnssec-signing: on");

  const anchor = join(lab.dir, "anchor");
  writeFileSync(anchor, `${await parent.readDs("example.com")}\n`);
  const config = join(lab.dir, "unbound.conf");
  writeFileSync(
    config,
    `server:
  interface: ${RESOLVER}
  access-control: 0.0.0.0/0 allow
  username: ""
  chroot: ""
  directory: "${lab.dir}"
  pidfile: ""
  use-syslog: no
  trust-anchor-file: "${anchor}"
stub-zone:
  name: example.com
  stub-addr: ${PARENT}\n`,
  );
  const startResolver = async () => {
    const program = lab.start("unbound", unbound, ["-d", "-c", config], { place });
    await program.waitForOutput(/start of service/);
    return program;
  };
  const dig = (server: string, ...question: readonly string[]): Promise<string> =>
    lab.ok("dig", [`@${server}`, "+dnssec", "+tries=1", "+time=20", ...question], { place });
  /** Creates a token, and returns its URL and domain once Knot serves it. */
  const publish = async (creation: Promise<string>): Promise<{ url: string; domain: string }> => {
    const url = await creation;
    const domain = await service.fetchDomain(url);
    await expect.poll(() => dig(SIGNER, domain, "TXT")).toContain("size=");
    return { url, domain };
  };
  return { lab, etcd, place, service, signer, serveFile, startResolver, dig, publish };
}

test("etcd boots through a validating resolver, and new members arrive by IXFR", async (context) => {
  const { lab, etcd, place, service, signer, startResolver, dig, publish } = await deploy(context);
  await startResolver();
  const mark = service.program.mark();
  const { domain } = await publish(service.newToken(LISTED));
  expect(await dig(RESOLVER, `_etcd-server._tcp.${domain}`, "SRV")).toMatch(VALIDATED);
  await startMembers(lab, etcd, place, ["--discovery-srv", domain]);

  const open = await publish(service.newToken("size=2"));
  const lookUp = (): Promise<string> => dig(RESOLVER, `_etcd-server._tcp.${open.domain}`, "SRV");
  // The resolver caches this proof of absence, which must not outlast the registration for long.
  expect(await lookUp()).toMatch(/status: NXDOMAIN.*\n;; flags:[^;]* ad[ ;]/);
  expect(await lookUp()).not.toMatch(/^\S+\s+([3-9]|\d\d+)\s+IN\s+(NSEC3|SOA)\s/m);
  for (const n of [1, 2]) {
    const value = `value=m${n}=http://10.0.2.${n}:2380`;
    await service.curl("--fail-with-body", "-XPUT", "-d", value, `${open.url}/a${n}?prevExist=false`);
    const lookUpAddress = (): Promise<string> => dig(RESOLVER, `a${n}.${open.domain}`, "A");
    await expect.poll(lookUpAddress, { interval: 250 }).toContain(`10.0.2.${n}`);
    expect(await lookUpAddress()).toMatch(VALIDATED);
  }
  for (const n of [1, 2])
    await expect.poll(lookUp, { interval: 250 }).toContain(`0 1 2380 a${n}.${open.domain}`);
  expect(await lookUp()).toMatch(VALIDATED);
  await service.curl("--fail-with-body", "-XDELETE", open.url);
  await expect.poll(() => dig(SIGNER, open.domain, "TXT")).toContain("status: NXDOMAIN");
  expect(service.program.output.slice(mark)).toContain('"type":"ixfr"');
  expect(service.program.output.slice(mark)).not.toContain('"type":"axfr"');
  expect(signer.program.output).not.toMatch(/error|warning|fallback/);
});

test("the resolver rejects a forged answer and an unsigned one", async (context) => {
  const { lab, service, signer, serveFile, startResolver, dig, publish } = await deploy(context);
  const { domain } = await publish(service.newToken(LISTED));
  const srv = `_etcd-server._tcp.${domain}`;
  await lab.ok("knotc", ["-c", signer.config, "--blocking", "--force", "zone-flush"]);
  await signer.program.stop();
  const signed = readFileSync(join(signer.dir, `${ZONE}.zone`), "utf8");

  // An attacker answers in Knot's place, with an altered copy of the zone.
  for (const [name, text, answer] of [
    ["forged", signed.replaceAll(" 2380 ", " 6666 "), "0 1 6666"],
    ["unsigned", signed.replaceAll(/^.*\sRRSIG\s+SRV\s.*\n/gm, ""), "0 1 2380"],
  ] as const) {
    const file = join(lab.dir, `${name}.zone`);
    writeFileSync(file, text);
    const attacker = await serveFile(name, SIGNER, ZONE, file);
    const resolver = await startResolver();
    expect(await dig(RESOLVER, domain, "TXT")).toMatch(VALIDATED);
    expect(await dig(RESOLVER, srv, "SRV")).toContain("status: SERVFAIL");
    expect(await dig(RESOLVER, "+cdflag", srv, "SRV")).toContain(answer);
    await Promise.all([attacker.program.stop(), resolver.stop()]);
  }
});

/** Returns a name's NSEC3 hash without a salt or further iterations, in base32hex (RFC 5155 §5). */
function hashName(name: string): string {
  const labels = name.split(".").map((label) => String.fromCodePoint(label.length) + label);
  return BigInt(`0x${hash("sha1", `${labels.join("")}\0`)}`)
    .toString(32)
    .padStart(32, "0");
}

test("nobody can walk the zone, but a dictionary finds a guessable name", async (context) => {
  const { service, dig, publish } = await deploy(context);
  const secret = await publish(service.newToken(LISTED));
  const custom = `${service.url}/v2/keys/discovery/production`;
  await service.curl("--fail-with-body", "-XPUT", "-d", "value=3", `${custom}/_config/size`);
  await expect.poll(() => dig(SIGNER, `production.${ZONE}`, "TXT")).toContain("size=");

  for (const type of ["AXFR", "IXFR=1"]) expect(await dig(SIGNER, ZONE, type)).toContain("Transfer failed");
  let seen = "";
  for (const type of ["NSEC", "ANY", "RRSIG"]) seen += await dig(SIGNER, "+tcp", ZONE, type);
  // Collect the whole chain as an attacker does: ask for a name in each gap between the hashes that are known so far.
  const chain = new Map<string, string>();
  const isCovered = (target: string): boolean =>
    [...chain].some(([from, to]) =>
      from < to ? from < target && target < to : from < target || target < to,
    );
  for (let n = 0; chain.size === 0 || [...chain.values()].some((next) => !chain.has(next)); n++) {
    const name = `guess${n}.${ZONE}`;
    if (isCovered(hashName(name))) continue;
    const answer = await dig(SIGNER, "+nosplit", name, "A");
    const records = [
      ...answer.toLowerCase().matchAll(/^(\w{32})\.\S+\s+\d+\s+in\s+nsec3\s+1 0 0 - (\w{32})/gm),
    ];
    expect(records).not.toEqual([]);
    for (const [, from = "", to = ""] of records) chain.set(from, to);
    seen += answer;
  }
  expect(seen).not.toMatch(/\d\s+IN\s+NSEC\s/);
  for (const label of [secret.domain.split(".")[0], "production", "_etcd"]) expect(seen).not.toContain(label);
  expect([...chain.keys()]).toEqual(
    expect.arrayContaining([hashName(secret.domain), hashName(`production.${ZONE}`)]),
  );
});
