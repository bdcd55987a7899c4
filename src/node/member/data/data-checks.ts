/** Read-only checks of a data directory. They run before the start repairs the log or imports an etcd database. */
import { existsSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import type { Logger } from "pino";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { parseSnapshotMembership } from "#etcd-core/cluster/replicated-state.ts";
import { VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { isBelowCluster } from "#etcd-core/cluster/version.ts";
import type { DataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { walExists } from "#etcd-core/wal/wal.ts";
import { catchRejection, EnvironmentError, RefusedError } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { type Entry, EntryType, type Snapshot } from "#raft/message.ts";

/**
 * The start of a restored snapshot's file name. Only a restore writes term 1, because a cluster's first leader has term
 * 2.
 */
const RESTORED_PREFIX = "0000000000000001-";

/**
 * Checks that the data directory and `--wal-dir` do not each hold a different log.
 * @throws EnvironmentError two_logs
 */
export function checkSingleLog({ member, wal }: DataPaths): void {
  const inner = join(member, "wal");
  if (!walExists(inner) || !walExists(wal)) return;
  const a = statSync(inner, { bigint: true });
  const b = statSync(wal, { bigint: true });
  if (a.dev === b.dev && a.ino === b.ino) return;
  throw new EnvironmentError(
    "two_logs",
    `both ${inner} and ${wal} (--wal-dir) hold a log. After a restore, move ${wal} away and put ${inner} in its ` +
      `place. If ${wal} is the current log, move ${inner} away`,
  );
}

export function warnIfDiskUnmeasured(folder: string, logger: Logger): void {
  try {
    if (measureDisk(folder) === undefined)
      logger.warn(
        { folder },
        "the file system reports no size, so a snapshot for a client may fill the disk",
      );
  } catch (error) {
    logger.warn({ folder, error }, "cannot measure the free space, so snapshots for clients will fail");
  }
}

/**
 * Checks that the member can continue from data that etcd or a restore has written. Data that was already imported
 * passes.
 * @param snapshot The newest snapshot that the log names.
 * @param entries The log after that snapshot.
 * @throws EnvironmentError wal_mismatch, version_too_low, snap_open
 */
export function checkEtcdData(
  { snapshots, wal }: DataPaths,
  snapshot: Snapshot | undefined,
  entries: readonly Entry[],
  newestVersion: string,
): void {
  if (!existsSync(join(snapshots, "db"))) return;
  const isRestored = listFilesWithSuffix(".snap", snapshots).some((path) =>
    basename(path).startsWith(RESTORED_PREFIX),
  );
  if (isRestored && snapshot === undefined) {
    throw new EnvironmentError(
      "wal_mismatch",
      `${snapshots} was restored from a snapshot, but the log in ${wal} is not from that restore. Start with the ` +
        "--wal-dir that 'snapshot restore' was given",
    );
  }
  const versions = [snapshot && readSnapshotVersion(snapshots, snapshot), ...entries.map(findVersionUpdate)];
  const newer = versions.findLast(
    (version) => version !== undefined && isBelowCluster(newestVersion, version),
  );
  if (newer === undefined) return;
  throw new EnvironmentError(
    "version_too_low",
    `invalid downgrade; server version is lower than determined cluster version: ${snapshots} holds data ` +
      `of etcd ${newer} and was not modified. This member supports up to ${newestVersion} (--cluster-version)`,
    { advice: "start that etcd again and run `etcdctl downgrade enable`, one minor version at a time" },
  );
}

function readSnapshotVersion(folder: string, { data }: Snapshot): string | undefined {
  const cluster = parseSnapshotMembership(data);
  if (!(cluster instanceof RefusedError)) return cluster.version;
  const problem = `cannot use the newest snapshot in ${folder}: ${cluster.problem}`;
  throw new EnvironmentError("snap_open", problem, { advice: cluster.advice, cause: cluster });
}

function findVersionUpdate({ type, data }: Entry): string | undefined {
  if (type !== EntryType.normal) return undefined;
  const payload = catchRejection(() => decodePayload(data));
  // The applier skips unreadable entries as well.
  if (payload instanceof RefusedError) return undefined;
  if (payload.type === "v3") return payload.request.clusterVersionSet?.ver;
  return payload.type === "v2" && payload.request.path === VERSION_KEY ? payload.request.val : undefined;
}
