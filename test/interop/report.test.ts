/** A token follows a real etcd cluster until no founder is left. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../support/ports.ts";
import { both, etcd34, etcd36, findProgram } from "./support/binaries.ts";
import { etcdctl, PROXY_READY, READY, startAgain, startMember } from "./support/etcd.ts";
import { eventually } from "./support/eventually.ts";
import { openLab } from "./support/lab.ts";
import { Quorate } from "./support/quorate.ts";

const QUORATE = join(import.meta.dirname, "../../bin/quorate");

test("DNS, proxies and late founders find today's member after a full replacement", async (context) => {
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
    lab.ok(QUORATE, ["discover", "--report", "--token-url", url, "--endpoints", endpoint]);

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
  await lab.run(etcd.etcdctl, ["--endpoints", member.clientUrl, "member", "remove", founderId]);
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
    await lab.ok(QUORATE, ["token", "resize", url, "3", "--server", service.url, "--key-file", adminKey]),
  ).toContain("start 2 more");

  await service.restart("SIGKILL");
  expect(await service.status(url)).toMatchObject({ size: 3, members: [{ name: "new" }] });
  expect(await lookUp("new.example.test")).toBe("127.0.0.2");
  expect(await lookUp("_etcd-client._tcp.example.test", "SRV")).toBe(
    `0 0 ${member.clientPort} new.example.test.`,
  );
  expect(await lookUp(`_etcd-server._tcp.${token}.discovery.internal`, "SRV")).toContain(` ${peerPort} `);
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

test("a v3 founder that the cluster has moved cannot found it again", async (context) => {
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
});
