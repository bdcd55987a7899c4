/** The scenario that every member program must pass: recovery after a lost quorum, and then a restore from a backup. */
import { readdirSync } from "node:fs";
import { expect } from "vitest";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { AgentCluster, type Protection } from "./agent-cluster.ts";
import { awaitBackup, awaitPiece } from "./await-backup.ts";
import { awaitHealthy, expectExit } from "./operator.ts";
import { waitForReport } from "./under-join.ts";

/** @param kinds The programs of the survivor, and of the member that is lost for a while. */
export async function recoverAndRestore(
  lab: Lab,
  kinds: readonly [EtcdBinaries, EtcdBinaries],
  protection: Protection,
): Promise<void> {
  const cluster = await AgentCluster.open(lab, kinds[0], 2, protection);
  const env = { ...cluster.backupEnv, QUORATE_BACKUP_PIECE_INTERVAL: "1s" };
  const [a, b] = await cluster.found({ name: "a", env }, { name: "b", kind: kinds[1] });
  for (const command of ["user add root:secret", "role add root", "user grant-role root root"])
    await cluster.etcdctl(a, ...command.split(" "));
  if (protection.hasUsers) await cluster.etcdctl(a, "auth", "enable");
  const [, lease = ""] = /lease (\w+)/.exec(await cluster.etcdctl(a, "lease", "grant", "3600")) ?? [];
  const first = await cluster.put(a, "key", "before", `--lease=${lease}`);
  const expectFirstState = async (): Promise<void> => {
    expect(await cluster.get(b, "key")).toBe("before");
    expect(await cluster.etcdctl(b, "lease", "timetolive", lease, "--keys")).toContain("keys([key])");
    expect(await cluster.etcdctl(b, "user", "get", "root")).toContain("Roles: root");
    if (protection.hasUsers)
      await expect(cluster.etcdctl(b, "user", "delete", "root")).rejects.toThrow("invalid auth management");
    await expect(cluster.etcdctl(a, "get", "key", `--rev=${first}`)).rejects.toThrow("has been compacted");
  };
  const { clusterId } = await waitForReport(cluster.joinUrl, "a", "b");

  await b.program.stop("SIGKILL");
  expectExit(
    await cluster.operate("recover", "--yes", "--gone=b"),
    0,
    /b .*no answer.*a will start .* from its own data.*Missing: b\./s,
  );
  await awaitBackup(cluster.backups, 2);
  // The old member returns with a flag that somebody has left behind.
  const returned = await cluster.start({ ...b, kind: kinds[1], flags: ["--force-new-cluster"], env });
  await returned.program.waitForOutput(/ignoring --force-new-cluster.*promoted the learner/s);
  expect(await waitForReport(cluster.joinUrl, "a", "b")).toMatchObject({
    generation: 2,
    replaces: [clusterId],
  });
  await expectFirstState();
  const wanted = await cluster.put(a, "later", "only in a piece");
  const second = await cluster.put(a, "key", "a mistake");
  expect(second).toBeGreaterThan(first);
  await awaitPiece(cluster.backups, second);

  expectExit(
    await cluster.operate("restore", `--revision=${wanted}`, "--yes"),
    0,
    /from the backup of .*WILL BE LOST.*has 2 of 2 members/s,
  );
  await awaitHealthy(cluster);
  await expectFirstState();
  expect(await cluster.get(b, "later")).toBe("only in a piece");
  expect(await cluster.put(b, "key", "after")).toBeGreaterThan(second);
  const revisions = readdirSync(cluster.backups).flatMap((name) => /Z-g2-r(\d+)/.exec(name)?.[1] ?? []);
  expect(
    Math.max(...revisions.map(Number)),
    "the backup of the state before the restore",
  ).toBeGreaterThanOrEqual(second);
  for (const { dataDir } of [a, b])
    expect(readdirSync(dataDir).filter((name) => name.startsWith("aside-"))).toHaveLength(2);
}
