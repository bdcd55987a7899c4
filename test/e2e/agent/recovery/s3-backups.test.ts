/** Members back up to a real S3 server, and etcd's own tools restore the result. */
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { type EtcdBinaries, etcdutl, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember } from "#test/support/lab/etcd.ts";
import { SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { seaweedfs, startS3 } from "#test/support/lab/s3.ts";

const SAVED = /saved a backup/;

/** Prefers the etcdutl that came with this etcd. */
function findEtcdutl({ etcd }: EtcdBinaries, other: string): string {
  const own = findProgram("etcdutl", [dirname(etcd)]);
  return own.type === "found" ? own.value : other;
}

test.for(selectPrograms("etcd 3.6", "etcd 3.5", "etcd 3.7"))(
  "%s backs up to S3, and etcdutl restores the backup",
  async ([, found], context) => {
    const [lab, [[etcd, utility], weed]] = openLab(
      context,
      requireBoth(requireBoth(found, etcdutl), seaweedfs),
    );
    const [cluster, s3] = await Promise.all([Fleet.open(lab, etcd, 1), startS3(lab, weed)]);
    const to = `${s3.bucket}/etcd/`;
    const [a] = await cluster.found({
      name: "a",
      env: { ...s3.env, QUORATE_BACKUP_TO: to, QUORATE_BACKUP_KEEP: "1" },
    });
    await a.program.waitForOutput(SAVED);
    const revision = await cluster.put(a, "key", "in the bucket");
    await cluster.succeed("backup now");
    const listRevisions = async (): Promise<number[]> => {
      const names = (await s3.send("GET", "/backups")).matchAll(/Z-g1-r(\d+)-[^<]*\.backup<\/Key>/g);
      return Array.from(names, ([, each]) => Number(each));
    };
    await expect.poll(listRevisions, { interval: SLOW_POLL_MS }).toEqual([revision]);
    await a.crash();

    const file = join(lab.dir, "snapshot.db");
    const dataDir = join(lab.dir, "restored");
    expectExit(
      await cluster.operateWith(s3.env, "backup fetch", `--backup-from=${to}`, file),
      0,
      /^Backup of 20\S+Z saved at /,
    );
    await lab.ok(findEtcdutl(etcd, utility), ["snapshot", "restore", file, "--data-dir", dataDir]);
    const restored = await startMember(lab, etcd, { name: "default", dataDir, flags: [] });
    await restored.program.waitForOutput(READY);
    expect(await etcdctl(lab, etcd, [restored.clientUrl], "3", "get", "", "--prefix")).toBe(
      "key\nin the bucket",
    );
  },
);
