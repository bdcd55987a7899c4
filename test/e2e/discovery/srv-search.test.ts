/** A short `--discovery-srv` is completed from the search list in `/etc/resolv.conf`, as the real etcd does it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { runDoctor, waitUntilCaughtUp } from "../cli/doctor/examine.ts";

const MEMBER = "10.0.1.10";

/** Opens a namespace in which quorate is the resolver. */
async function openSite(context: TestContext) {
  const [lab, [, [etcd, node]]] = openLab(context, requireBoth(namespaces, requireBoth(etcd35, quorateNode)));
  const place = await openNamespace(lab, { addresses: [MEMBER], nameserver: "127.0.0.1" });
  const flags = ["--dns-allow-domain=a.test,b.test", "--dns-name-server-address=127.0.0.1"];
  const service = await Quorate.start(lab, { place, flags, port: 8087, dns: "127.0.0.1:53" });
  const configure = (settings: string): void =>
    writeFileSync(join(lab.dir, "resolv.conf"), `nameserver 127.0.0.1\n${settings}\n`);
  const options = { name: "m", host: MEMBER, place, clientPort: 2379, peerPort: 2380 };
  return { lab, etcd, node, place, service, configure, options };
}

test("a node boots from a short domain, and doctor examines the same records", async (context) => {
  const { lab, node, place, service, configure, options } = await openSite(context);
  const domain = await service.fetchDomain(await service.newToken(`member=m=http://${MEMBER}:2380`));
  const short = domain.replace(".discovery.internal", "");
  configure("search elsewhere.test discovery.internal");
  const flags = [
    "--name=m",
    `--data-dir=${join(lab.dir, "unused")}`,
    `--discovery-srv=${short}`,
    `--listen-peer-urls=http://${MEMBER}:2380`,
    `--initial-advertise-peer-urls=http://${MEMBER}:2380`,
  ];
  expect(await runDoctor(lab, ["--", "etcd", ...flags], { place })).toEqual({});

  const member = await startMember(lab, node, { ...options, flags: ["--discovery-srv", short] });
  await waitUntilReady([member]);
  await waitUntilCaughtUp(lab, [member], place);
  expect(await lab.ok(QUORATE, ["doctor", "--timeout=60s", short], { place })).toContain(`m.${domain}:2380`);
});

test("ctl chooses the same domain as etcdctl", async (context) => {
  const { lab, etcd, place, service, configure, options } = await openSite(context);
  for (const domain of ["x.a.test", "x.b.test", "x.a.test.b.test"])
    await service.newToken(`domain=${domain}&member=m=http://${MEMBER}:2380`);
  await waitUntilReady([await startMember(lab, etcd, { ...options, flags: [] })]);

  for (const [settings, given, expected] of [
    ["search refused.test none.a.test b.test. a.test", "x", "x.b.test"],
    ["search a.test\ndomain b.test a.test", "x", "x.b.test"],
    ["domain b.test\nsearch\ta.test\n#search b.test", "x", "x.a.test"],
    ["search a.test", "x.", undefined],
    // The dots of `_etcd-client._tcp.` count too.
    ["search b.test\noptions ndots:4", "x.a.test", "x.a.test"],
    ["search b.test\noptions rotate ndots:5", "x.a.test", "x.a.test.b.test"],
    ["search b.test\noptions ndots:9", "x.a.test.", "x.a.test"],
    ["search a.test\noptions ndots:9", "x.b.test", "x.b.test"],
  ] as const) {
    configure(settings);
    const args = [`--discovery-srv=${given}`, "endpoint", "status"];
    const results = await Promise.all([
      // This command of etcdctl times out with --discovery-srv, and then logs the endpoints that it has found.
      lab.run(etcd.etcdctl, ["--command-timeout=1ms", ...args], { place }),
      lab.run(QUORATE, ["ctl", ...PATIENT[3], ...args], { place }),
    ]);
    const chosen = results.map(({ output }) => /\/m\.([\w.]+?)\.?:2379/.exec(output)?.[1]);
    expect({ settings, given, chosen }).toEqual({ settings, given, chosen: [expected, expected] });
  }
});
