/** How the defaults behave off the normal path, and beside settings or data that were there first. */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createEncryptedFormat } from "#backup/backup-format.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { must } from "#lib/assert.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { findJoinUrl } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { getFreePort } from "#test/support/ports.ts";

test("a member keeps its certificates and its domain without the service, or with a damaged join URL", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const { domain } = cluster;
  const otherUrl = await cluster.service.newSignedToken(1);
  const [a] = await cluster.found("a");
  cluster.service.program.kill("SIGSTOP");
  const restart = async (joinUrl: string): Promise<string> => {
    await a.restart({ env: { QUORATE_JOIN_URL: joinUrl } });
    await a.program.waitForOutput(READY);
    return a.program.output;
  };
  const requestVia = (host: string): Promise<string> =>
    lab.ok("curl", [
      "-sS",
      "--noproxy",
      "*",
      ...toTlsFlags(a, "root"),
      "--connect-to",
      `::${a.address}:`,
      `https://${host}:2379/version`,
    ]);

  expect(await restart(cluster.joinUrl)).not.toContain("another secret");
  expect(await requestVia(domain)).toContain("etcdserver");
  expect(await restart(cluster.joinUrl.replace(/.@/, "@"))).toContain("the last ones stay in use");
  expect(await requestVia(`target.${domain}`)).toContain("etcdserver");
  expect(await restart(otherUrl)).toContain("last ran with another secret");
  rmSync(join(a.dataDir, "agent"), { recursive: true });
  await restart(cluster.joinUrl);
  expect(await requestVia("localhost")).toContain("etcdserver");
});

test("a member starts on a full disk, with its last certificates", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const disk = await openSmallDisk(lab, "200m");
  const cluster = await Fleet.open(lab, etcd, 1);
  // At its start, etcd frees and reallocates the end of its log while it preallocates the next segment. On a full
  // disk the two compete, and etcd sometimes exits, so the log goes elsewhere.
  const etcdFlags = [`--data-dir=${disk.dir}/a`, `--wal-dir=${join(lab.dir, "wal")}`];
  const options = { place: disk.place, etcdFlags };
  const [a] = await cluster.found({ name: "a", ...options });
  await cluster.service.program.stop();
  await a.program.stop();
  await disk.fill();
  const program = a.start();
  await program.waitForOutput(/starting an etcd server/);
  expect(program.output).toMatch(/the last ones stay in use.*ENOSPC/);
  await program.waitForOutput(/restarting local member/);
});

test("an empty database on a small disk is backed up, and the old backups are thinned out", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const disk = await openSmallDisk(lab, "330m");
  const cluster = await Fleet.open(lab, etcd, 1);
  const folder = join(lab.dir, "backups");
  const format = createEncryptedFormat(requireJoinUrl(cluster.joinUrl).key);
  const flags = [`--backup-to=${folder}`, "--backup-keep=daily=2", `--data-dir=${disk.dir}/a`];
  const { program } = await cluster.boot({ name: "a", place: disk.place, flags });
  await program.waitForOutput(/saved a backup|the backup failed/);
  const first = must(format.parse(readdirSync(folder)[0] ?? ""), () => "there is no backup");

  // Only the cluster's own backups expire at once.
  const old = ["2020-01-01T10:00Z", "2020-01-02T10:00Z", "2020-01-02T11:00Z"].map((time) =>
    format.formatName({ ...first, time: Date.parse(time) }),
  );
  for (const name of old) writeFileSync(join(folder, name), "");
  expect(await cluster.operate("backup", "now")).toMatchObject({ code: 0 });
  await expect
    .poll(() => readdirSync(folder).toSorted())
    .toEqual([old[0], old[2], expect.not.stringContaining("-2020")]);
});

test("a member that cannot issue certificates never trusts the old secret while it claims to have dropped it", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const disk = await openSmallDisk(lab, "200m");
  const cluster = await Fleet.open(lab, etcd, 1);
  const options = { place: disk.place, etcdFlags: [`--data-dir=${disk.dir}/a`] };
  const [a] = await cluster.found({ name: "a", ...options });
  const fresh = findJoinUrl(await cluster.succeed("adopt"));
  const bothUrls = { QUORATE_JOIN_URL: fresh, QUORATE_PREVIOUS_JOIN_URL: cluster.joinUrl };
  await a.restart({ env: bothUrls });
  await a.program.waitForOutput(READY);
  await a.program.stop();

  await disk.fill();
  const step3 = { env: { QUORATE_JOIN_URL: fresh } };
  const program = a.start(step3);
  await program.waitForOutput(/ENOSPC.*free space/s);
  expect(program.output).not.toContain("the last ones stay in use");
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  await disk.empty();

  const secretFile = join(lab.dir, "join-url");
  writeFileSync(secretFile, fresh.replace(/.@/, "@"));
  await a.start({ flags: [`--secret-file=${secretFile}`] }).waitForOutput(READY);
  writeFileSync(secretFile, fresh);
  const { output } = await lab.run(QUORATE, ["status", "--json", ...options.etcdFlags], {
    ...options,
    env: bothUrls,
  });
  expect(JSON.parse(output)).toMatchObject({ rotation: { step: 2, remaining: ["a"] } });
  await a.program.stop();

  await a.start(step3).waitForOutput(READY);
  expect((await cluster.operateWith({}, "ctl", "put", "key", "value")).output).toContain("TLS handshake");
});

test("a dry run leaves no file behind, and a proxy neither opens the cluster nor lends any rights", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const [a] = await cluster.found("a");
  const temporary = mkdtempSync(join(lab.dir, "tmp-"));
  const dry = await cluster.boot({ name: "b", flags: ["--dry-run"], env: { TMPDIR: temporary } });
  expect(await dry.program.waitForExit()).toMatchObject({ code: 0 });
  expect(dry.program.output).toContain("Decision: do not join");
  expect(dry.program.output).toContain(`client-urls: ${dry.clientUrl}`);
  expect(existsSync(dry.dataDir)).toBe(false);
  expect(readdirSync(temporary).filter((name) => name.startsWith("quorate-"))).toEqual([]);

  const proxy = await cluster.boot({
    name: "b",
    flags: ["--discovery-fallback=proxy", "--replace-after=1s"],
  });
  await proxy.program.waitForOutput(/proxy.*listening/);
  expect(await cluster.etcdctl(proxy, "put", "key", "value")).toBe("OK");
  expect((await lab.run("curl", ["-sk", `${proxy.clientUrl}/version`])).code).not.toBe(0);
  await cluster.enableAuth(a);
  await expect(cluster.etcdctl(proxy, "get", "key")).rejects.toThrow("permission denied");
});

test("an adopted member that ran with etcd's defaults keeps its data and its settings", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const service = await Quorate.start(lab, { place });
  const alone = lab.start("etcd", "env", ["-C", lab.dir, etcd.etcd], { place });
  await alone.waitForOutput(READY);
  await lab.ok(etcd.etcdctl, ["put", "key", "value"], { place });
  const adopted = await lab.ok(
    QUORATE,
    ["adopt", `--server=${service.url}`, "--endpoints=http://localhost:2379"],
    { place },
  );
  const env = { QUORATE_JOIN_URL: findJoinUrl(adopted) };
  await alone.stop();
  const agent = lab.start("agent", "env", ["-C", lab.dir, QUORATE, "join", "--", etcd.etcd], { place, env });
  await agent.waitForOutput(READY);
  expect(await lab.ok(etcd.etcdctl, ["get", "key"], { place })).toBe("key\nvalue");
  expect(agent.output).toContain("unencrypted");
});

test("a cluster with etcd's automatic certificates heals with nothing but etcd's settings", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 3);
  cluster.image = { etcdFlags: ["--auto-tls", "--peer-auto-tls"], flags: ["--replace-after=1s"] };
  const [a, b, c] = await cluster.found("a", "b", "c");
  await c.crash();
  const d = await cluster.boot("d");
  expect((await cluster.awaitReport([a, b, d])).members).toHaveLength(3);
});

test("https URLs without a certificate choose other ports", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1);
  const clientUrl = `https://127.0.0.1:${await getFreePort()}`;
  const etcdFlags = [
    `--listen-client-urls=${clientUrl}`,
    `--listen-peer-urls=https://127.0.0.1:${await getFreePort()}`,
  ];
  const [a] = await cluster.found({ name: "a", etcdFlags, flags: [`--agent-port=${await getFreePort()}`] });
  expect(await cluster.etcdctl({ dataDir: a.dataDir, clientUrl }, "member", "list")).toContain(clientUrl);
});

test("without etcd on the PATH, the error names both ways to get a member", async (context) => {
  const [lab] = openLab(context, etcd35);
  const main = join(QUORATE, "../../src/main.ts");
  const { output } = await lab.run(process.execPath, [main, "join", "--discovery=http://service/token"], {
    env: { PATH: "" },
  });
  expect(output).toMatch(/install etcd.*quorate join -- quorate node/s);
});
