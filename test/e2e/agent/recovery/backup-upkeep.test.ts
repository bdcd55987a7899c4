/** Backups on request, backups that stop, and a rehearsal that shares production's secret and destination. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { awaitBackup, awaitPiece } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { type Finished, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

/** Waits until the token's report has this fault, or none. */
async function awaitReported(
  cluster: Fleet,
  hosts: readonly Host[],
  fault: string | undefined,
): Promise<void> {
  await eventually(`the report says: ${fault}`, async () => {
    expect((await cluster.awaitReport(hosts)).health?.backupFault).toBe(fault);
    return true;
  });
}

test("backup now puts the last write into every destination, with TLS and users, and without the service", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await Fleet.open(lab, etcd, 3, { tls: "own-ca", hasPassword: true });
  const own = mkdtempSync(join(lab.dir, "own-"));
  const [a, b, c] = await cluster.found(
    { name: "a", env: cluster.backupEnv },
    { name: "b", env: cluster.backupEnv },
    { name: "c", kind: node, env: { QUORATE_BACKUP_TO: own } },
  );
  for (const folder of [cluster.backups, own]) await awaitBackup(folder, 1);
  // A founder learns its generation from the first report that it reads, and takes no backup before that.
  for (const { dataDir } of [a, b])
    await expect
      .poll(() => readFileSync(join(dataDir, "agent/state.json"), "utf8"))
      .toContain('"generation": 1');
  await cluster.enableAuth(a);
  await cluster.service.program.stop("SIGKILL");

  const revision = await cluster.put(a, "key", "the last write");
  const machine = `--machine=${a.address}`;
  const row = `20\\S+Z +\\S+ \\w+ +1 +${revision} +`;
  const table = new RegExp(`^TIME +SIZE +GENERATION +REVISION +MACHINES\\n${row}a,b\\n${row}c\\n$`);
  expectExit(await cluster.operate("backup now", machine), 0, table);
  for (const from of [cluster.backups, own]) {
    expectExit(
      await lab.run(QUORATE, [
        "backup",
        "fetch",
        `${from}.db`,
        `--backup-from=${from}`,
        `--join-url=${cluster.joinUrl}`,
      ]),
      0,
      /saved at/,
    );
    expect(readFileSync(`${from}.db`).includes("the last write")).toBe(true);
  }

  const breakFolder = (path: string): void => {
    rmSync(path, { recursive: true });
    writeFileSync(path, "not a directory");
  };
  breakFolder(cluster.backups);
  const local = `--data-dir=${c.dataDir}`;
  expectExit(await cluster.operate("backup now", local), 0, /warning: b: cannot list .*\n20\S+Z .* c\n$/s);
  breakFolder(own);
  expectExit(await cluster.operate("backup now", machine), 1, /no member has taken a backup.*ENOTDIR/);
});

test("a changed password and a lost --backup-to make the cluster degraded, and --backup-to none does not", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none", hasPassword: true });
  const a = await cluster.provision("a");
  a.start({ env: { ...cluster.backupEnv, QUORATE_BACKUP_INTERVAL: "2s" } });
  await cluster.awaitReport([a]);
  await cluster.enableAuth(a);
  await awaitBackup(cluster.backups, 1);

  await lab.ok(
    "sh",
    ["-c", `echo new | "$0" --endpoints=${a.clientUrl} user passwd root --interactive=false`, etcd.etcdctl],
    {
      env: cluster.credentials,
    },
  );
  cluster.credentials["ETCDCTL_USER"] = "root:new";
  await a.program.waitForOutput(/the backup failed/);
  await awaitFindings(cluster, ["backup_failed"]);
  // Without the password, the member cannot report either, and announces that instead.
  await eventually("the token is degraded", async () => {
    const status = observe(await (await fetch(`${toPageUrl(cluster.joinUrl)}?status`)).text());
    return status.includes('"degraded"') || undefined;
  });

  await a.restart({ env: cluster.credentials });
  await a.program.waitForOutput(READY);
  await awaitFindings(cluster, ["backups_off"], `--machine=${a.address}`);
  await awaitReported(cluster, [a], "the backups have been switched off on a");
  expectExit(await cluster.operate("doctor"), 1, /--backup-to none/);
  expectExit(await cluster.operate("backup now"), 1, /with --backup-to/);

  await a.restart({ env: { ...cluster.credentials, QUORATE_BACKUP_TO: "none" } });
  await a.program.waitForOutput(READY);
  await awaitHealthy(cluster);
  await awaitReported(cluster, [a], undefined);
  expect((await cluster.awaitReport([a])).lastBackup).toBeUndefined();
});

test("a rehearsal with production's secret and destination leaves production's backups alone, and makes `latest` doubtful", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none" });
  const env = { ...cluster.backupEnv, QUORATE_BACKUP_PIECE_INTERVAL: "off" };
  const [a] = await cluster.found({ name: "a", env: { ...env, QUORATE_BACKUP_KEEP: "100" } });
  await cluster.put(a, "key", "production");
  expectExit(await cluster.operate("backup now"), 0, / a\n$/);
  const list = (generation: number): string[] =>
    readdirSync(cluster.backups).filter(
      (name) => name.startsWith("cluster-") && name.includes(`Z-g${generation}-`),
    );
  const before = list(1);

  // The machine knows the secret, but reaches neither the service nor the member.
  const isolated = cluster.joinUrl.replace(/:\d+$/, ":1");
  const drill = await cluster.boot({
    name: "drill",
    env: { ...env, QUORATE_JOIN_URL: isolated, QUORATE_BACKUP_KEEP: "1" },
  });
  await drill.program.waitForOutput(/waiting|cannot/);
  const rehearse = (command: string): Promise<Finished> =>
    cluster.operateWith({ QUORATE_JOIN_URL: isolated }, command, `--machine=${drill.address}`);
  expectExit(await rehearse("restore --time=latest --size=1 --yes"), 0, /Done/);
  await awaitBackup(cluster.backups, 2);
  await cluster.put(drill, "key", "rehearsal");
  for (let count = 0; count < 2; count++) expectExit(await rehearse("backup now"), 0, / drill\n$/);
  // Pruning leaves the rehearsal's newest backup, and the first one, which shows when the copy began.
  await expect.poll(() => list(2)).toHaveLength(2);
  await drill.program.stop();
  await cluster.succeed("backup now");
  expect(list(1)).toEqual(expect.arrayContaining(before));
  expect(list(2)).toHaveLength(2);
  await awaitHealthy(cluster);

  const file = join(lab.dir, "snapshot.db");
  const from = `--backup-from=${cluster.backups}`;
  const doubt = /may only be a copy.*choose with --\w+ (\S+) for generation 1/s;
  expectExit(await cluster.operate("up", "--restore=latest", from, "--exec=true"), 1, doubt);
  const [, time] = expectExit(await cluster.operate("backup fetch", from, file), 1, doubt);
  expectExit(await cluster.operate("backup fetch", from, `--time=${time}`, file), 0, /saved at/);
  expect(readFileSync(file).includes("rehearsal")).toBe(false);
});

test.for(selectPrograms("etcd 3.4", "quorate node"))(
  "%s gets a new full backup when users are enabled, which raises no auth revision",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const cluster = await Fleet.open(lab, etcd, 1, { tls: "none", hasPassword: true });
    const [a] = await cluster.found("a");
    await cluster.addRootUser(a);
    await cluster.beginBackups(a);
    await cluster.etcdctl(a, "auth", "enable");
    await a.program.waitForOutput(/(saved a backup.*){2}/s);
    await awaitPiece(cluster.backups, await cluster.put(a, "key", "as root"));
    expect(readdirSync(cluster.backups).filter((name) => name.startsWith("cluster-"))).toHaveLength(2);
  },
);
