/** Backups on request, backups that stop, and a rehearsal that shares production's secret and destination. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#client/signed/join-url.ts";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { awaitBackup, awaitPiece } from "#test/e2e/agent/await-backup.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/e2e/agent/operator.ts";
import { waitForReport } from "#test/e2e/agent/under-join.ts";
import { etcd34, etcd35, QUORATE, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";

async function enableUsers(cluster: AgentCluster, member: Parameters<AgentCluster["get"]>[0]): Promise<void> {
  for (const command of ["user add root:secret", "role add root", "user grant-role root root", "auth enable"])
    await cluster.etcdctl(member, ...command.split(" "));
}

/** Waits until the token's report has this fault, or none. */
async function awaitReported(
  cluster: AgentCluster,
  names: string[],
  fault: string | undefined,
): Promise<void> {
  await eventually(`the report says: ${fault}`, async () => {
    expect((await waitForReport(cluster.joinUrl, ...names)).health?.backupFault).toBe(fault);
    return true;
  });
}

test("backup now puts the last write into every destination, with TLS and users, and without the service", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await AgentCluster.open(lab, etcd, 3, { hasTls: true, hasUsers: true });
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
  await enableUsers(cluster, a);
  await cluster.service.program.stop("SIGKILL");

  const revision = await cluster.put(a, "key", "the last write");
  const machine = `--machine=127.0.0.1:${a.agentPort}`;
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
  const cluster = await AgentCluster.open(lab, etcd, 1, { hasUsers: true });
  const [a] = await cluster.found({
    name: "a",
    env: { ...cluster.backupEnv, QUORATE_BACKUP_INTERVAL: "2s" },
  });
  await enableUsers(cluster, a);
  await awaitBackup(cluster.backups, 1);

  await lab.ok(
    "sh",
    ["-c", `echo new | "$0" --endpoints=${a.clientUrl} user passwd root --interactive=false`, etcd.etcdctl],
    {
      env: cluster.credentials,
    },
  );
  cluster.credentials["ETCDCTL_USER"] = "root:new";
  await awaitFindings(cluster, ["backup_failed"]);
  // Without the password, the member cannot report either, and announces that instead.
  await eventually("the token is degraded", async () => {
    const status = observe(await (await fetch(`${toPageUrl(cluster.joinUrl)}?status`)).text());
    return status.includes('"degraded"') || undefined;
  });

  await a.program.stop();
  const without = await cluster.start({ ...a, env: {} });
  await awaitFindings(cluster, ["backups_off"], `--machine=127.0.0.1:${a.agentPort}`);
  await awaitReported(cluster, ["a"], "the backups have been switched off on a");
  expectExit(await cluster.operate("doctor"), 1, /--backup-to none/);
  expectExit(await cluster.operate("backup now"), 1, /with --backup-to/);

  await without.program.stop();
  await cluster.start({ ...a, env: { QUORATE_BACKUP_TO: "none" } });
  await awaitHealthy(cluster);
  await awaitReported(cluster, ["a"], undefined);
  expect((await waitForReport(cluster.joinUrl, "a")).lastBackup).toBeUndefined();
});

test("a rehearsal with production's secret and destination leaves production's backups and its restore alone", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 1);
  const env = { ...cluster.backupEnv, QUORATE_BACKUP_INTERVAL: "2s" };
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
  const drill = await cluster.start({
    name: "drill",
    joinUrl: isolated,
    env: { ...env, QUORATE_BACKUP_KEEP: "1" },
  });
  await drill.program.waitForOutput(/waiting|cannot/);
  const restore = [
    "restore",
    `--join-url=${isolated}`,
    `--machine=127.0.0.1:${drill.agentPort}`,
    "--time=latest",
  ];
  expectExit(await lab.run(QUORATE, [...restore, "--size=1", "--yes"]), 0, /Done/);
  await cluster.put(drill, "key", "rehearsal");
  const count = list(1).length;
  await eventually("production has gone on", () =>
    Promise.resolve(observe(list(1)).length >= count + 3 || undefined),
  );
  await drill.program.stop();
  expect(list(1)).toEqual(expect.arrayContaining(before));
  expect(list(2)).not.toEqual([]);
  await awaitHealthy(cluster);

  const file = join(lab.dir, "snapshot.db");
  const from = `--backup-from=${cluster.backups}`;
  const doubt = /may only be a copy.*choose with --\w+ (\S+) for generation 1/s;
  expectExit(await cluster.operate("up", "--restore=latest", from, "--exec=true"), 1, doubt);
  const [, time] = expectExit(await cluster.operate("backup fetch", from, file), 1, doubt);
  expectExit(await cluster.operate("backup fetch", from, `--time=${time}`, file), 0, /saved at/);
  expect(readFileSync(file).includes("rehearsal")).toBe(false);
  expectExit(await cluster.operate("restore", "--time=latest", "--yes"), 0, /Done/);
  expect(await cluster.get(a, "key")).toBe("production");
});

test.for([
  ["etcd 3.4", etcd34],
  ["a node", quorateNode],
] as const)(
  "%s gets a new full backup when users are enabled, which raises no auth revision",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const cluster = await AgentCluster.open(lab, etcd, 1, { hasUsers: true });
    const [founder] = await cluster.found({ name: "a" });
    for (const command of ["user add root:secret", "role add root", "user grant-role root root"])
      await cluster.etcdctl(founder, ...command.split(" "));
    const a = await cluster.beginBackups(founder);
    await cluster.etcdctl(a, "auth", "enable");
    await a.program.waitForOutput(/(saved a backup.*){2}/s);
    await awaitPiece(cluster.backups, await cluster.put(a, "key", "as root"));
    expect(readdirSync(cluster.backups).filter((name) => name.startsWith("cluster-"))).toHaveLength(2);
  },
);
