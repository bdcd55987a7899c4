/** A token follows a real etcd cluster until no founder is left. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { reportCluster } from "#client/reports/report-cluster.ts";
import { registerV2 } from "#client/v2/protocol.ts";
import { domainOf } from "#test/discovery/support/token-label.ts";
import { both, etcd34, etcd36, etcd37, findProgram, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, PROXY_READY, READY, startAgain, startLoner, startMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { freePort } from "#test/support/ports.ts";
import { HttpClient } from "#wire/client/http-client.ts";
import { EtcdClient } from "#wire/etcd/etcd-client.ts";
import { NO_TLS } from "#wire/pki/tls.ts";

test("DNS, proxies and late founders find the current member after a full replacement", async (context) => {
  const [lab, [etcd, dig]] = openLab(context, both(etcd34, findProgram("dig")));
  const secondary = createSocket("udp4").bind(0, "127.0.0.1");
  lab.onClose(() => secondary.close());
  await once(secondary, "listening");
  let notifications = 0;
  secondary.on("message", (message, { port, address }) => {
    notifications++;
    message.writeUInt8(message.readUInt8(2) | 0x80, 2);
    secondary.send(message, port, address);
  });
  const adminKey = join(lab.dir, "admin.key");
  writeFileSync(adminKey, `ops ${"k".repeat(32)}\n`, { mode: 0o600 });
  const service = await Quorate.start(lab, {
    flags: [
      "--dns-allow-domain=example.test",
      `--admin-key=${adminKey}`,
      `--dns-secondary=127.0.0.1:${secondary.address().port}`,
    ],
  });
  const lookUp = (...query: string[]) =>
    lab.ok(dig, ["+short", "@127.0.0.1", "-p", service.dns.replace(/.*:/, ""), ...query]);
  const serial = async () => Number((await lookUp("example.test", "SOA")).split(" ")[2]);
  const url = await service.newToken("size=1&domain=example.test");
  const token = url.slice(-32);
  const report = (endpoint: string) =>
    lab.ok(QUORATE, ["discover", "--report", "--discovery", url, "--endpoints", endpoint]);

  const founder = await startMember(lab, etcd, {
    name: "old",
    flags: ["--discovery", url, "--strict-reconfig-check=false"],
  });
  await founder.program.says(READY);
  const founderId = (await service.status(url)).members[0]?.id ?? "";
  expect(await report(founder.clientUrl)).toBe("The token lists 1 member: old");

  const peerPort = await freePort();
  const peerUrl = `http://127.0.0.2:${peerPort}`;
  await etcdctl(lab, etcd, [founder.clientUrl], "3", "member", "add", "new", `--peer-urls=${peerUrl}`);
  const flags = [
    `--initial-cluster=old=${founder.peerUrl},new=${peerUrl}`,
    "--initial-cluster-state=existing",
    "--strict-reconfig-check=false",
  ];
  const member = await startMember(lab, etcd, { name: "new", host: "127.0.0.2", peerPort, flags });
  await member.program.says(READY);
  const shrunk = await lab.run(QUORATE, ["token", "resize", url, "1"]);
  expect(shrunk).toMatchObject({ code: 1, output: expect.stringContaining("etcdctl member remove") });
  // The response can be lost with the removed leader.
  await etcdctl(lab, etcd, [member.clientUrl], "3", "member", "remove", founderId).catch(() => undefined);
  await founder.program.ends();
  await etcdctl(lab, etcd, [member.clientUrl], "2", "set", "/k", "v");

  expect(await lookUp("old.example.test")).toBe("127.0.0.1");
  const before = { serial: await serial(), notifications };
  expect(await report(member.clientUrl)).toBe("The token lists 1 member: new");
  await eventually("the secondary is notified", async () =>
    (await serial()) > before.serial && notifications > before.notifications ? true : undefined,
  );
  expect(await lookUp("old.example.test")).toBe("");
  expect(
    await lab.ok(QUORATE, [
      "token",
      "resize",
      url,
      "3",
      "--server",
      service.url,
      "--access-key-file",
      adminKey,
    ]),
  ).toContain("start 2 more");

  await service.restart("SIGKILL");
  expect(await service.status(url)).toMatchObject({ size: 3, members: [{ name: "new" }] });
  expect(await lookUp("new.example.test")).toBe("127.0.0.2");
  expect(await lookUp("_etcd-client._tcp.example.test", "SRV")).toBe(
    `0 0 ${member.clientPort} new.example.test.`,
  );
  // A token that owns a domain keeps its name in the zone, which `?domain` does not print.
  expect(await lookUp(`_etcd-server._tcp.${domainOf(token)}`, "SRV")).toContain(` ${peerPort} `);
  expect(
    await etcdctl(
      lab,
      etcd,
      [service.url],
      "3",
      "get",
      "--prefix",
      "--print-value-only",
      `/_etcd/registry/${token}/`,
    ),
  ).toBe(`1\nnew=${peerUrl}`);

  const proxy = await startAgain(lab, etcd, founder, {
    flags: ["--discovery", url, "--logger=zap"],
    dataDir: join(lab.dir, "empty"),
  });
  await proxy.program.says(PROXY_READY);
  expect(await service.curl(`${proxy.clientUrl}/v2/keys/k`)).toContain('"value":"v"');
});

test("a v3 founder whose peer URL has changed cannot found the cluster again", async (context) => {
  const [lab, etcd] = openLab(context, etcd36);
  const service = await Quorate.start(lab);
  const url = await service.newToken("size=1");
  const flags = ["--discovery-token", url.slice(-32), "--discovery-endpoints", service.url];
  const founder = await startMember(lab, etcd, { name: "a", flags });
  await founder.program.says(READY);
  const id = (await service.status(url)).members[0]?.id ?? "";
  await etcdctl(
    lab,
    etcd,
    [founder.clientUrl],
    "3",
    "member",
    "update",
    id,
    "--peer-urls=http://127.0.0.2:1",
  );
  await lab.ok(QUORATE, ["token", "resize", url, "3", "--endpoints", founder.clientUrl]);
  const again = await startAgain(lab, etcd, founder, { flags, dataDir: join(lab.dir, "empty") });
  await again.program.says(/has already run in this cluster/);
  await (await startMember(lab, etcd, { name: "b", flags })).program.says(/cluster is full/);
  expect(await service.status(url)).toMatchObject({ size: 3, members: [{ id }] });
});

test("a founder behind NAT proves itself with its key, and a member without a quorum cannot report", async (context) => {
  const [lab, etcd] = openLab(context, etcd34);
  const [service, member] = await Promise.all([Quorate.start(lab), startLoner(lab, etcd, "a")]);
  const tokenUrl = await service.newToken("size=1");
  const request = { tokenUrl, name: "a", peerUrls: ["http://10.0.0.1:2380"], tls: NO_TLS };
  await registerV2(request, { progress: () => {}, retry: () => {} }, context.signal);
  await service.restart("SIGKILL");
  const token = { url: new URL(tokenUrl), http: HttpClient.fromFiles(NO_TLS) };
  const client = new EtcdClient({ endpoints: [member.clientUrl], probeKey: "k" });
  lab.onClose(() => client.close());

  await expect(reportCluster(token, client)).rejects.toThrow(
    "the first report must come from a founding member",
  );
  const credential = "";
  await expect(reportCluster(token, client, { credential })).rejects.toThrow("but the token belongs to");
  const views = await Promise.all(
    [1, 2, 3].map(() => reportCluster(token, client, { credential, takeOver: true })),
  );
  expect(new Set(views.map(({ challenge }) => challenge)).size, "one report is stored").toBe(1);

  await etcdctl(lab, etcd, [member.clientUrl], "3", "member", "add", "b", "--peer-urls=http://127.0.0.1:1");
  const call: EtcdClient["call"] = (method, message) => client.call(method, message, { timeoutMs: 500 });
  await expect(reportCluster(token, { call })).rejects.toMatchObject({ outcome: "unavailable" });
});

test("etcd 3.7 needs no key, reports over TLS, and takes its token over after a restore", async (context) => {
  const [lab, etcd] = openLab(context, etcd37);
  const authority = await makeAuthority(lab);
  const { ca } = authority;
  const { cert, key } = await authority.issue("all", ["IP:127.0.0.1"]);
  const [keys, teamKey] = [join(lab.dir, "new.keys"), "k".repeat(32)];
  writeFileSync(keys, `team ${teamKey}\n`);
  const service = await Quorate.start(lab, {
    tls: { cert, key, ca },
    flags: [`--new-key=${keys}`, "--require-owner-key", "--report-ttl=720h"],
  });
  const url = await service.curl("-u", `:${teamKey}`, "/new?size=1");
  const env = { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key };
  const report = async (...flags: string[]) =>
    (await lab.run(QUORATE, ["discover", "--report", "--discovery", url, "--cacert", ca, ...flags], { env }))
      .output;
  const founder = await startMember(lab, etcd, {
    name: "old",
    scheme: "https",
    flags: [
      `--cert-file=${cert}`,
      `--key-file=${key}`,
      `--trusted-ca-file=${ca}`,
      "--client-cert-auth",
      "--peer-auto-tls",
      `--discovery-token=${url.slice(-32)}`,
      `--discovery-endpoints=${service.url}`,
      `--discovery-cacert=${ca}`,
    ],
  });
  await founder.program.says(READY);
  expect(await report("--endpoints", founder.clientUrl)).toContain("1 member: old");

  const [snapshot, dataDir] = [join(lab.dir, "snapshot.db"), join(lab.dir, "restored")];
  await lab.ok(etcd.etcdctl, ["--endpoints", founder.clientUrl, "snapshot", "save", snapshot], { env });
  await lab.ok(join(dirname(etcd.etcd), "etcdutl"), ["snapshot", "restore", snapshot, "--data-dir", dataDir]);
  const restored = await startMember(lab, etcd, { name: "new", dataDir, flags: [] });
  await restored.program.says(READY);
  expect(await report("--endpoints", restored.clientUrl)).toContain("add --take-over after a restore");
  expect(await report("--endpoints", restored.clientUrl, "--take-over")).toContain("1 member: new");
  expect(await report("--endpoints", founder.clientUrl)).toContain("but the token belongs to");
  expect(await service.status(url)).toHaveProperty("expires_at");
});
