/** How the defaults behave off the normal path, and beside settings or data that were there first. */
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createEncryptedFormat } from "#agent/backup/backup-format.ts";
import { requireJoinUrl, toPageUrl } from "#client/signed/join-url.ts";
import { must } from "#lib/assert.ts";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { DefaultCluster, SERVING, toTlsFlags } from "#test/e2e/agent/default-cluster.ts";
import { waitForReport } from "#test/e2e/agent/under-join.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { getFreePort } from "#test/support/ports.ts";

test("a member keeps its certificates and its domain without the service, or with a damaged join URL", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const domain = await cluster.service.fetchDomain(toPageUrl(cluster.joinUrl));
  const otherUrl = await cluster.service.newSignedToken(1);
  let [a] = await cluster.found(["a"]);
  cluster.service.program.kill("SIGSTOP");
  const restart = async (joinUrl: string): Promise<string> => {
    await a.program.stop();
    a = cluster.start("a", { env: { QUORATE_JOIN_URL: joinUrl } });
    await a.program.waitForOutput(SERVING);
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
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  // At its start, etcd frees and reallocates the end of its log while it preallocates the next segment. On a full
  // disk the two compete, and etcd sometimes exits, so the log goes elsewhere.
  const etcdFlags = [`--data-dir=${disk.dir}/a`, `--wal-dir=${join(lab.dir, "wal")}`];
  const options = { place: disk.place, etcdFlags };
  const [a] = await cluster.found(["a"], options);
  await cluster.service.program.stop();
  await a.program.stop();
  await disk.fill();
  const { program } = cluster.start("a", options);
  await program.waitForOutput(/starting an etcd server/);
  expect(program.output).toMatch(/the last ones stay in use.*ENOSPC/);
  await program.waitForOutput(/restarting local member/);
});

test("an empty database on a small disk is backed up, and the old backups are thinned out", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const disk = await openSmallDisk(lab, "330m");
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const folder = join(lab.dir, "backups");
  const format = createEncryptedFormat(requireJoinUrl(cluster.joinUrl).key);
  const flags = [`--backup-to=${folder}`, "--backup-keep=daily=2", `--data-dir=${disk.dir}/a`];
  const { program } = cluster.start("a", { place: disk.place, flags });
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
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const options = { place: disk.place, etcdFlags: [`--data-dir=${disk.dir}/a`] };
  let [{ program }] = await cluster.found(["a"], options);
  const fresh = /^quorate\+http:\S+$/m.exec((await cluster.operate("adopt")).output)?.[0] ?? "";
  const bothUrls = { QUORATE_JOIN_URL: fresh, QUORATE_PREVIOUS_JOIN_URL: cluster.joinUrl };
  await program.stop();
  ({ program } = cluster.start("a", { ...options, env: bothUrls }));
  await program.waitForOutput(SERVING);
  await program.stop();

  await disk.fill();
  const step3 = { ...options, env: { QUORATE_JOIN_URL: fresh } };
  ({ program } = cluster.start("a", step3));
  await program.waitForOutput(/ENOSPC.*free space/s);
  expect(program.output).not.toContain("the last ones stay in use");
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  await disk.empty();

  const secretFile = join(lab.dir, "join-url");
  writeFileSync(secretFile, fresh.replace(/.@/, "@"));
  ({ program } = cluster.start("a", { ...options, flags: [`--secret-file=${secretFile}`] }));
  await program.waitForOutput(SERVING);
  writeFileSync(secretFile, fresh);
  const { output } = await lab.run(QUORATE, ["status", "--json", ...options.etcdFlags], {
    ...options,
    env: bothUrls,
  });
  expect(JSON.parse(output)).toMatchObject({ rotation: { step: 2, remaining: ["a"] } });
  await program.stop();

  await cluster.start("a", step3).program.waitForOutput(SERVING);
  expect((await cluster.operate("ctl", "put", "key", "value")).output).toContain("TLS handshake");
});

test("a dry run leaves no file behind, and a proxy neither opens the cluster nor lends any rights", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const [a] = await cluster.found(["a"]);
  const temporary = mkdtempSync(join(lab.dir, "tmp-"));
  const dry = cluster.start("b", { flags: ["--dry-run"], env: { TMPDIR: temporary } });
  expect(await dry.program.waitForExit()).toMatchObject({ code: 0 });
  expect(dry.program.output).toContain("Decision: do not join");
  expect(dry.program.output).toContain(`client-urls: ${dry.clientUrl}`);
  expect(existsSync(dry.dataDir)).toBe(false);
  expect(readdirSync(temporary).filter((name) => name.startsWith("quorate-"))).toEqual([]);

  const proxy = cluster.start("b", { flags: ["--discovery-fallback=proxy", "--replace-after=1s"] });
  await proxy.program.waitForOutput(/proxy.*listening/);
  expect(await cluster.etcdctl(proxy, "put", "key", "value")).toBe("OK");
  expect((await lab.run("curl", ["-sk", `${proxy.clientUrl}/version`])).code).not.toBe(0);
  await cluster.etcdctl(a, "user", "add", "root", "--no-password");
  await cluster.etcdctl(a, "user", "grant-role", "root", "root");
  await cluster.etcdctl(a, "auth", "enable");
  await expect(cluster.etcdctl(proxy, "get", "key")).rejects.toThrow("permission denied");
});

test("an adopted member that ran with etcd's defaults keeps its data and its settings", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, namespaces));
  const place = await openNamespace(lab, { nameserver: "127.0.0.1" });
  const service = await Quorate.start(lab, { place });
  const alone = lab.start("etcd", "env", ["-C", lab.dir, etcd.etcd], { place });
  await alone.waitForOutput(SERVING);
  await lab.ok(etcd.etcdctl, ["put", "key", "value"], { place });
  const adopted = await lab.ok(
    QUORATE,
    ["adopt", `--server=${service.url}`, "--endpoints=http://localhost:2379"],
    { place },
  );
  const env = { QUORATE_JOIN_URL: /^quorate\+http:\S+$/m.exec(adopted)?.[0] ?? "" };
  await alone.stop();
  const agent = lab.start("agent", "env", ["-C", lab.dir, QUORATE, "join", "--", etcd.etcd], { place, env });
  await agent.waitForOutput(SERVING);
  expect(await lab.ok(etcd.etcdctl, ["get", "key"], { place })).toBe("key\nvalue");
  expect(agent.output).toContain("unencrypted");
});

test("a cluster with its own CAs heals with nothing but etcd's settings", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 3, { hasTls: true });
  const env = { ETCDCTL_CACERT: "", ETCDCTL_CERT: "", ETCDCTL_KEY: "" };
  const [, , c] = await cluster.found({ name: "a", env }, { name: "b", env }, { name: "c", env });
  await c.program.stop("SIGKILL");
  await cluster.start({ name: "d", env, replaceAfter: "1s" });
  expect((await waitForReport(cluster.joinUrl, "a", "b", "d")).members).toHaveLength(3);
});

test("a cluster with etcd's automatic certificates heals with nothing but etcd's settings", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 3);
  const options = { etcdFlags: ["--auto-tls", "--peer-auto-tls"], flags: ["--replace-after=1s"] };
  const [, , c] = await cluster.found(["a", "b", "c"], options);
  await c.program.stop("SIGKILL");
  cluster.start("d", options);
  expect((await waitForReport(cluster.joinUrl, "a", "b", "d")).members).toHaveLength(3);
});

test("a founder that was first started at another one's address gets the agent's usual port", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 2);
  const a = cluster.start("a");
  await a.program.waitForOutput(/1 of 2 founders/);
  const mistaken = cluster.start("b", { flags: [`--address=${a.address}`] });
  expect(await mistaken.program.waitForExit()).toMatchObject({ code: 1 });
  const b = cluster.start("b");
  await b.program.waitForOutput(SERVING);
  expect((await cluster.operate("status")).output).toContain(`${b.address}:2384`);
});

test("https URLs without a certificate choose other ports", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  const clientUrl = `https://127.0.0.1:${await getFreePort()}`;
  const etcdFlags = [
    `--listen-client-urls=${clientUrl}`,
    `--listen-peer-urls=https://127.0.0.1:${await getFreePort()}`,
  ];
  const [a] = await cluster.found(["a"], { etcdFlags, flags: [`--agent-port=${await getFreePort()}`] });
  expect(await cluster.etcdctl({ ...a, clientUrl }, "member", "list")).toContain(clientUrl);
});

test("without etcd on the PATH, the error names both ways to get a member", async (context) => {
  const [lab] = openLab(context, etcd35);
  const main = join(QUORATE, "../../src/main.ts");
  const { output } = await lab.run(process.execPath, [main, "join", "--discovery=http://service/token"], {
    env: { PATH: "" },
  });
  expect(output).toMatch(/install etcd.*quorate join -- quorate node/s);
});
