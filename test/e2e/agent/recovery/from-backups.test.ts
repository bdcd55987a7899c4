/** Clusters that come back from a backup. */
import { readdirSync, readFileSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { awaitBackup, awaitPiece } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("two members with damaged databases recover from their backup while the service is down", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 2, { tls: "none" });
  const [a, b] = await cluster.found("a", "b");
  await cluster.put(a, "key", "kept");
  await cluster.beginBackups(b);
  const members = [a, b];
  await Promise.all([cluster.service, ...members].map(({ program }) => program.stop("SIGKILL")));
  for (const { dataDir } of members) truncateSync(join(dataDir, "member/snap/db"), 9000);
  for (const member of members) member.start({ env: cluster.backupEnv });

  const machine = `--machine=${a.address}`;
  await awaitFindings(cluster, ["data_damaged"], machine);
  expectExit(await cluster.operate("recover", "--yes", "--wait=1ms"), 1, /no agent has answered.*--machine/s);
  expectExit(
    await cluster.operate("recover", "--yes", machine),
    0,
    /(?:damaged: .*){2}from the backup of .*has 2 of 2 members/s,
  );
  for (const member of members) expect(await cluster.get(member, "key")).toBe("kept");

  await cluster.service.restart("SIGKILL");
  await expect
    .poll(() => cluster.awaitReport(members), { interval: SLOW_POLL_MS })
    .toMatchObject({ generation: 2 });
  await awaitHealthy(cluster);
});

test("a new machine recovers from the newest intact backup, although the service has lost the token", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await Fleet.open(lab, node, 1, { tls: "none" });
  const [a] = await cluster.found("a");
  await cluster.put(a, "key", "kept");
  await cluster.beginBackups(a);
  const tooEarly = await cluster.operate("restore", "--time=2020-01-01T00:00Z", "--yes");
  const [, oldest] = expectExit(tooEarly, 1, /the oldest one is --time (\S+)/);
  expectExit(await cluster.operate("restore", `--time=${oldest}`, "--skip-backup", "--yes"), 0, /Done/);
  const newest = await awaitBackup(cluster.backups, 2);
  const revision = await cluster.put(a, "key", "lost");
  await a.crash();
  truncateSync(newest, 1000);
  await cluster.service.loseRegistry();

  const b = await cluster.boot({ name: "b", kind: etcd, env: cluster.backupEnv });
  await b.program.waitForOutput(/waiting to join the cluster/);
  expectExit(await cluster.operate("recover", "--yes", "--wait=1ms"), 1, /--size/);
  expectExit(await cluster.operate("recover", "--size=1"), 1, /WILL BE LOST.*the plan was not accepted/s);
  expectExit(
    await cluster.operate("recover", "--yes"),
    1,
    /no data was changed.*run the command again to skip that backup/s,
  );
  expectExit(await cluster.operate("recover", "--yes"), 0, /b will start .* from the backup of .*Done/s);
  expect(await cluster.get(b, "key")).toBe("kept");
  expect(await cluster.put(b, "key", "after")).toBeGreaterThan(revision);
  await cluster.awaitReport([b]);
  await awaitHealthy(cluster);
});

test("a restore fills a new cluster from another cluster's backups, and changes neither them nor that cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const source = await Fleet.open(lab, etcd, 1, { tls: "own-ca" });
  const copy = await Fleet.open(lab, etcd, 1, { tls: "none", service: source.service });
  const [[a], [b]] = await Promise.all([source.found("a"), copy.found({ name: "b", env: copy.backupEnv })]);
  await source.beginBackups(a);
  const copied = await source.put(a, "key", "copied");
  const revision = await source.put(a, "key", "later");
  await awaitPiece(source.backups, revision);
  const readSource = async (): Promise<object> => ({
    clusterId: (await awaitHealthy(source)).clusterId,
    backups: readdirSync(source.backups, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => [name, readFileSync(join(parentPath, name), "base64")]),
  });
  const before = await readSource();

  const flags = [`--revision=${copied}`, "--yes", `--from-cluster=${source.joinUrl}`];
  expectExit(await source.operate("restore", ...flags), 2, /name the same cluster/);
  expectExit(await copy.operate("restore", ...flags), 1, /--backup-from/);
  expectExit(
    await copy.operate("restore", ...flags, `--backup-from=${source.backups}`),
    0,
    /the other cluster's backup.*Done/s,
  );
  expect(await copy.get(b, "key")).toBe("copied");
  await awaitBackup(copy.backups, 2);
  await awaitHealthy(copy);
  expect(await readSource()).toEqual(before);
  expect(await source.put(a, "key", "last")).toBe(revision + 1);
});

test("a restore above the quota fails, and a quota that would hold the original database cures it", {
  timeout: 600_000,
}, async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const source = await Fleet.open(lab, etcd, 1, { tls: "none" });
  const copy = await Fleet.open(lab, etcd, 2, { tls: "none", service: source.service });
  const [a] = await source.found("a");
  // etcd needs about 850 kB for these keys.
  const value = "v".repeat(1000);
  for (let at = 0; at < 600; at += 1) {
    const body = JSON.stringify({ key: btoa(`key${at}`), value: btoa(value) });
    await (await fetch(`${a.clientUrl}/v3/kv/put`, { method: "POST", body })).text();
  }
  await source.beginBackups(a);
  const env = { ETCD_QUOTA_BACKEND_BYTES: "700000" };
  const machines = await copy.found({ name: "b", env }, { name: "c", env });

  // The command waits two minutes for room, which is longer than `operate` allows.
  const origin = [`--from-cluster=${source.joinUrl}`, `--backup-from=${source.backups}`];
  const command = copy.startCommand("restore", "--time=latest", "--yes", "--skip-backup", ...origin);
  const result = { ...(await command.exited), output: command.output };
  expectExit(result, 1, /rejects writes.*raise ETCD_QUOTA_BACKEND_BYTES and restart `quorate join`/s);
  expect(result.output).not.toContain("accepts writes");

  for (const machine of machines) await machine.restart({ env: { ETCD_QUOTA_BACKEND_BYTES: "1200000" } });
  await copy.awaitReport(machines);
  await copy.etcdctl(machines, "put", "key", "after");
  for (const machine of machines) expect(await copy.get(machine, "key599")).toBe(value);
});

test("another member begins a new chain when the recording one dies, and a plan says how far a damaged one goes", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 3, { tls: "none" });
  const env = { ...cluster.backupEnv, QUORATE_BACKUP_PIECE_INTERVAL: "1s" };
  const members = await cluster.found({ name: "a", env }, { name: "b", env }, { name: "c", env });
  const awaitRecorder = (among: readonly Host[]): Promise<Host> =>
    Promise.any(among.map((each) => each.program.waitForOutput(/saved a backup/).then(() => each)));
  const first = await awaitRecorder(members);
  await first.crash();
  const survivors = members.filter((each) => each !== first);
  const second = await awaitRecorder(survivors);

  const kept = await cluster.put(second, "key", "kept");
  await awaitPiece(cluster.backups, kept);
  const lost = await cluster.put(second, "key", "lost");
  await awaitPiece(cluster.backups, lost);
  expect((await cluster.operate("status")).output).toMatch(
    /Continuous backup: complete up to \d+ seconds? ago/,
  );
  const files = readdirSync(cluster.backups, { recursive: true, encoding: "utf8" });
  expect(files.filter((name) => name.endsWith(".backup"))).toHaveLength(2);
  truncateSync(join(cluster.backups, files.find((name) => name.includes(`-r${lost}-r${lost}-`)) ?? ""), 70);

  const limit = new RegExp(`backups only reach revision ${kept} .*because piece \\S+ is damaged`);
  const drill = ["--exec=true", `--backup-from=${cluster.backups}`];
  expectExit(await cluster.operate("up", "--restore=latest", ...drill), 1, limit);
  expectExit(await cluster.operate("up", `--revision=${kept}`, ...drill), 0, /opening the backup/);
  await Promise.all(survivors.map(({ program }) => program.stop("SIGKILL")));
  const blank = await cluster.boot({ name: "d", env });
  await blank.program.waitForOutput(/waiting to join the cluster/);
  expectExit(await cluster.operate("recover", "--yes", "--size=1", "--gone=a,b,c"), 0, limit);
  expect(await cluster.get(blank, "key")).toBe("kept");
});
