/** Copies a member's snapshot to a local file, so that a slow destination does not hold the member's read transaction open. */

import { statSync } from "node:fs";
import { dirname } from "node:path";
import { BackupError } from "#backup/backup-error.ts";
import { isRemote } from "#backup/backup-flags.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { ANY_KEY, type MemberConnection } from "#etcd-api/client/member-connection.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { KV, Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { type DataLocation, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { toProblem } from "#lib/errors.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { findExistingFolder } from "../member/data/data-location.ts";
import { checkSnapshot, type DatabaseScan } from "../member/data/scan-database.ts";

/**
 * The space to leave free for the member's next log segments, of 64 MB each. A larger snapshot takes longer, so the
 * reserve grows with it.
 */
const RESERVE_BYTES = { min: 64_000_000, max: 256_000_000 };

/** A file system that the member writes to, and the number of copies of the snapshot that it will get. */
export interface SharedDisk {
  readonly folder: string;
  readonly copies: number;
}

/**
 * Lists the member's disks that a backup would use.
 * @param file The snapshot's file.
 * @param location The backup's destination. A directory need not exist yet.
 */
export function listSharedDisks(data: DataLocation, file: string, location: string): readonly SharedDisk[] {
  const getDevice = (folder: string): number => statSync(findExistingFolder(folder)).dev;
  const { snapshots, wal } = getDataPaths(data);
  const own = new Map([wal, snapshots].map((folder) => [getDevice(folder), findExistingFolder(folder)]));
  const written = [dirname(file), ...(isRemote(location) ? [] : [location])].map(getDevice);
  return [...own]
    .map(([device, folder]) => ({ folder, copies: written.filter((each) => each === device).length }))
    .filter(({ copies }) => copies > 0);
}

/**
 * Saves the snapshot, checks its hash, and reads all its keys. It fails before the copies fill one of the `disks`.
 * @param onStart Called when the first bytes arrive. No later write is in the snapshot.
 */
export async function saveSnapshot(
  member: MemberConnection,
  file: string,
  disks: readonly SharedDisk[],
  signal: AbortSignal,
  onStart: () => void,
): Promise<DatabaseScan> {
  await writeFileDurably(file, 0o600, receive(member, disks, signal, onStart));
  return checkSnapshot(file);
}

async function* receive(
  member: MemberConnection,
  disks: readonly SharedDisk[],
  signal: AbortSignal,
  onStart: () => void,
) {
  const stream = await member.stream(Maintenance.method.snapshot, signal);
  stream.write({});
  stream.end();
  let isChecked = false;
  for await (const { blob, remainingBytes } of stream) {
    if (!isChecked) {
      for (const disk of disks) checkRoom(disk, blob.length + toNumber(remainingBytes));
      onStart();
    }
    isChecked = true;
    yield blob;
  }
}

function checkRoom({ folder, copies }: SharedDisk, bytes: number): void {
  const freeBytes = measureDisk(folder)?.freeBytes ?? Number.POSITIVE_INFINITY;
  const needed = copies * bytes + Math.min(RESERVE_BYTES.min + bytes, RESERVE_BYTES.max);
  if (needed <= freeBytes) return;
  throw new Error(
    `the member's disk needs ${formatHumanBytes(needed)} free, but has ${formatHumanBytes(freeBytes)} in ${folder}`,
  );
}

const CALL_TIMEOUT_MS = 5000;

/**
 * Reads the revision and the term. The read is linearizable, so a later snapshot of this member has every write of the
 * earlier terms.
 * @throws EtcdError
 */
export async function readClusterHead(
  member: MemberConnection,
): Promise<{ readonly revision: number; readonly term: number }> {
  const { header } = await member.call(KV.method.range, ANY_KEY, performance.now() + CALL_TIMEOUT_MS);
  return { revision: toNumber(header?.revision ?? 0n), term: toNumber(header?.raftTerm ?? 0n) };
}

/** Explains why a member could not provide a snapshot. */
export function explainSnapshotError(cause: unknown): BackupError {
  const { problem, advice } = toProblem(cause);
  const isDenied = cause instanceof EtcdError && /permission denied|user name is empty/.test(cause.message);
  return new BackupError("take a snapshot", problem, {
    advice: isDenied ? "set ETCDCTL_USER or ETCDCTL_CERT to a user with the root role" : advice,
    cause,
  });
}
