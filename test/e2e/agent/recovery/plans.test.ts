/** Tests the trials of a plan on real disks. */
import { mkdirSync, readdirSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { awaitBackup, toTimeFlag } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { LoopDisk, loopDisks } from "#test/support/loop-disk.ts";
import { openDisk, RUNNING, storeMember } from "#test/unit/agent/backup/jobs/stored-machine.ts";

const RESTORE = ["restore", "--time=latest", "--yes"] as const;

test("a restore leaves a member running whose --wal-dir is a mount point, and works after its advice", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, loopDisks));
  const { dir } = await LoopDisk.open(lab, "log", "600m");
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none" });
  const inner = join(dir, "wal");
  const [a] = await cluster.found({ name: "a", etcdFlags: [`--wal-dir=${inner}`] });
  await cluster.put(a, "key", "kept");
  const moveLog = async (from: string, to: string): Promise<void> => {
    await a.program.stop();
    for (const name of readdirSync(from).filter((each) => each.endsWith(".wal")))
      renameSync(join(from, name), join(to, name));
    a.start({ etcdFlags: [`--wal-dir=${to}`], env: cluster.backupEnv });
    await a.program.waitForOutput(READY);
    await awaitBackup(cluster.backups, 1);
    await awaitHealthy(cluster);
  };

  await moveLog(inner, dir);
  const backup = await awaitBackup(cluster.backups, 1);
  expectExit(await cluster.operate(...RESTORE), 1, /is a mount point.*into a new folder \S+\/log\/wal,/s);
  expect(a.program.output).not.toContain("frozen");
  await cluster.put(a, "key", "undone");

  await moveLog(dir, inner);
  expectExit(await cluster.operate("restore", toTimeFlag(backup), "--yes"), 0, /has 1 of 1 members/);
  expect(await cluster.get(a, "key")).toBe("kept");
});

test("trying the moves finds each mount and each folder that would make them fail", async (context) => {
  const [lab] = openLab(context, loopDisks);
  const loop = await LoopDisk.open(lab, "data", "64m");
  await lab.ok("cp", ["-a", join((await storeMember({})).location.dataDir, "member"), loop.dir]);
  const disk = openDisk({ dataDir: loop.dir });
  const expectFailure = async (spoil: string, repair: string, problem: string): Promise<void> => {
    await lab.ok("sh", ["-c", `cd "$0" && ${spoil}`, loop.dir]);
    try {
      await expect(disk.tryMoves(RUNNING)).rejects.toThrow(problem);
    } finally {
      await lab.ok("sh", ["-c", `cd "$0" && ${repair}`, loop.dir]);
    }
    await disk.tryMoves(RUNNING);
  };
  mkdirSync(join(loop.dir, "agent"));
  for (const folder of ["member", "member/wal", "member/snap", "agent"])
    await expectFailure(`mount --bind ${folder} ${folder}`, `umount ${folder}`, `${folder} is a mount point`);
  await expectFailure("chattr +i member", "chattr -i member", "EPERM");
  await expectFailure("mount -o remount,ro .", "mount -o remount,rw .", "EROFS");

  await loop.freeze();
  await expect(disk.tryMoves(RUNNING)).rejects.toThrow("has not responded");
  await loop.thaw();
  await eventually("the disk works again", () => disk.tryMoves(RUNNING).then(() => true));
  // The data directory itself is a mount point, which is fine.
  disk.moveAside("a test");
  expect(statSync(join(loop.dir, "member"), { throwIfNoEntry: false })).toBeUndefined();
});
