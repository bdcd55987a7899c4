/** Members back up to a real S3 server, and etcd's own tools restore the result. */
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { waitForReport, withAgent } from "#test/e2e/agent/under-join.ts";
import {
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  etcdutl,
  findProgram,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { etcdctl, READY, startMember, waitUntilHealthy, waitUntilReady } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { seaweedfs, startS3 } from "#test/support/lab/s3.ts";

const SAVED = /saved a backup/;

/** Prefers the etcdutl that came with this etcd. */
function findEtcdutl({ etcd }: EtcdBinaries, other: string): string {
  const own = findProgram("etcdutl", [dirname(etcd)]);
  return own.type === "found" ? own.value : other;
}

test.for([
  ["3.5", etcd35],
  ["3.6", etcd36],
  ["3.7", etcd37],
] as const)(
  "etcd %s backs up to S3, also after a member's death, and etcdutl restores the backup",
  async ([, found], context) => {
    const [lab, [[etcd, utility], weed]] = openLab(
      context,
      requireBoth(requireBoth(found, etcdutl), seaweedfs),
    );
    const [service, s3] = await Promise.all([Quorate.start(lab), startS3(lab, weed)]);
    const joinUrl = await service.newSignedToken();
    const to = `${s3.bucket}/etcd/`;
    const env = { ...s3.env, QUORATE_BACKUP_TO: to, QUORATE_BACKUP_INTERVAL: "2s", QUORATE_BACKUP_KEEP: "3" };
    const members = await Promise.all(
      ["a", "b", "c"].map((name) => startMember(lab, withAgent(etcd, joinUrl), { name, flags: [], env })),
    );
    await waitUntilReady(members);
    const first = await Promise.any(members.map((it) => it.program.waitForOutput(SAVED).then(() => it)));
    await waitForReport(joinUrl, "a", "b", "c");
    await first.program.stop("SIGKILL");

    const survivors = members.filter((it) => it !== first);
    await waitUntilHealthy(survivors);
    const urls = survivors.map(({ clientUrl }) => clientUrl);
    const put = await etcdctl(lab, etcd, urls, "3", "put", "key", "after the death", "-w", "json");
    const { revision } = (JSON.parse(put) as { header: { revision: number } }).header;
    const backup = (...args: string[]): Promise<string> =>
      lab.ok(QUORATE, ["backup", ...args, "--backup-from", to, "--join-url", joinUrl], { env: s3.env });
    const newest = /^TIME +SIZE +GENERATION +REVISION .*\n20\S+Z +\S+ \w+ +1 +(\d+) /m;
    await eventually(
      "a backup has the write",
      async () => Number(newest.exec(await backup("list"))?.[1]) >= revision || undefined,
      SLOW_POLL_MS,
    );
    // Retention would otherwise remove the backup between its listing and its download.
    for (const { program } of members) await program.stop("SIGKILL");

    const file = join(lab.dir, "snapshot.db");
    const dataDir = join(lab.dir, "restored");
    expect(await backup("fetch", file)).toMatch(/^Backup of 20\S+Z saved at /);
    await lab.ok(findEtcdutl(etcd, utility), ["snapshot", "restore", file, "--data-dir", dataDir]);
    const restored = await startMember(lab, etcd, { name: "default", dataDir, flags: [] });
    await restored.program.waitForOutput(READY);
    expect(await etcdctl(lab, etcd, [restored.clientUrl], "3", "get", "", "--prefix")).toBe(
      "key\nafter the death",
    );
  },
);
