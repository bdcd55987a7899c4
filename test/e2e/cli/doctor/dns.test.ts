/** Broken zones on real name servers: BIND has the parent zone, BIND and Knot serve its children, and unbound resolves. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { ReportSection } from "#cli/doctor/finding.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { containing, QUORATE } from "./examine.ts";

const PARENT = "192.0.2.1";
const BIND = "192.0.2.2";
const KNOT = "192.0.2.3";
const RESOLVER = "192.0.2.53";
const SOA = "$TTL 3600\n@ SOA ns.example.com. admin.example.com. 1 3600 600 86400 3600\n";

const child = (ports: readonly number[], address = "127.0.0.1"): string =>
  `${SOA}@ NS bind.example.com.\n@ NS knot.example.com.\nm A ${address}\n${ports.map((port) => `_etcd-server._tcp SRV 0 0 ${port} m\n`).join("")}`;

/** The answer for `good` does not fit into a datagram. */
const BOTH = {
  good: child(Array.from({ length: 15 }, (_, at) => 2380 + at)),
  stale: child([2480]),
  late: child([2380]),
  moved: child([2380], "10.0.0.2"),
  orphan: child([2380]),
};
const ON_BIND = { ...BOTH, split: child([2380]), half: child([2380]) };
const ON_KNOT = { ...BOTH, split: child([2480]) };
const EARLIER = { stale: child([2380]), late: child([]), moved: child([2380], "10.0.0.1") };
const DELEGATED = ["good", "stale", "late", "moved", "split", "half", "lame"];

test("doctor queries each name server directly, and finds stale, split and lame zones", async (context) => {
  const programs = requireBoth(
    requireBoth(findProgram("named"), findProgram("knotd")),
    requireBoth(findProgram("unbound"), findProgram("dig")),
  );
  const [lab, [, [[named, knotd], [unbound, dig]]]] = openLab(context, requireBoth(namespaces, programs));
  const place = await openNamespace(lab, { addresses: [PARENT, BIND, KNOT, RESOLVER], nameserver: RESOLVER });
  const write = (name: string, text: string): string => {
    writeFileSync(join(lab.dir, name), text);
    return join(lab.dir, name);
  };
  const waitForAnswer = (server: string, name: string, type: string): Promise<unknown> =>
    eventually(
      `${server} answers for ${name}`,
      async () =>
        /NOERROR|NXDOMAIN/.exec(await lab.ok(dig, [`@${server}`, `${name}.example.com`, type], { place })) ??
        undefined,
    );
  const parent = `${SOA}@ NS ns\nns A ${PARENT}\nbind A ${BIND}\nknot A ${KNOT}\n${DELEGATED.map((name) => `${name} NS bind\n${name} NS knot\n`).join("")}`;
  const startBind = async (
    zones: Readonly<Record<string, string>>,
  ): Promise<ReturnType<typeof lab.start>> => {
    const children = Object.entries(zones).map(
      ([name, text]) =>
        `zone "${name}.example.com" { type primary; file "${write(`bind-${name}`, text)}"; };`,
    );
    const config = `options { directory "${lab.dir}"; pid-file none; session-keyfile none; dnssec-validation no; recursion no; notify no;
  listen-on { ${PARENT}; ${BIND}; }; listen-on-v6 { none; }; };
controls { };
view parent { match-destinations { ${PARENT}; }; zone "example.com" { type primary; file "${write("parent", parent)}"; }; };
view children { ${children.join("\n")} };\n`;
    const program = lab.start("named", named, ["-g", "-c", write("named.conf", config)], { place });
    await program.waitForOutput(/all zones loaded[^]*running/);
    return program;
  };
  const startKnot = async (
    zones: Readonly<Record<string, string>>,
  ): Promise<ReturnType<typeof lab.start>> => {
    const children = Object.entries(zones).map(
      ([name, text]) => `  - domain: ${name}.example.com\n    file: ${write(`knot-${name}`, text)}\n`,
    );
    const config = `server:\n  listen: ${KNOT}@53\n  rundir: ${lab.dir}\ndatabase:\n  storage: ${lab.dir}\nzone:\n${children.join("")}`;
    const program = lab.start("knotd", knotd, ["-c", write("knot.conf", config)], { place });
    for (const name of Object.keys(zones)) await waitForAnswer(KNOT, name, "SOA");
    return program;
  };

  // The resolver caches the earlier records, and then the zones change.
  const earlier = await Promise.all([startBind(EARLIER), startKnot(EARLIER)]);
  const resolver = `server:
  interface: ${RESOLVER}
  access-control: 0.0.0.0/0 allow
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
  module-config: iterator
  local-zone: . static
  local-zone: example.com transparent
stub-zone:
  name: example.com
  stub-addr: ${PARENT}\n`;
  lab.start("unbound", unbound, ["-d", "-c", write("unbound.conf", resolver)], { place });
  for (const name of ["stale", "late"]) await waitForAnswer(RESOLVER, `_etcd-server._tcp.${name}`, "SRV");
  await waitForAnswer(RESOLVER, "m.moved", "A");
  await Promise.all(earlier.map((program) => program.stop("SIGKILL")));
  await Promise.all([startBind(ON_BIND), startKnot(ON_KNOT)]);

  const domains = [...DELEGATED, `${"a".repeat(32)}.orphan`].map((name) => `${name}.example.com`);
  const { output } = await lab.run(QUORATE, ["doctor", "--json", "--timeout=60s", ...domains], { place });
  const sections = (JSON.parse(output) as { sections: ReportSection[] }).sections.filter(
    ({ name }) => name === "dns",
  );
  expect(
    sections.map(({ findings }) => Object.fromEntries(findings.map(({ code, what }) => [code, what]))),
  ).toEqual([
    {},
    { resolver_stale: containing("it returns http://m.stale.example.com:2380") },
    { resolver_stale: containing("it returns none") },
    { resolver_stale: containing("it returns 10.0.0.1 for m.moved.example.com") },
    { name_servers_differ: containing(`(${KNOT}) returns http://m.split.example.com:2480`) },
    { name_server_lame: containing(`(${KNOT}) refuses the query`) },
    { delegation_lame: containing("example.com delegates lame.example.com") },
    { zone_not_delegated: containing("does not delegate orphan.example.com") },
  ]);
  expect(sections[0]?.seen).toContain(
    `delegated by example.com, authoritative servers: bind.example.com (${BIND}), knot.example.com (${KNOT})`,
  );
});
