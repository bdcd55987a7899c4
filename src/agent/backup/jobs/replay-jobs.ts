/** The jobs that replay a stopped member's log: to back it up before a restore, and to build a new cluster from it. */

import { createHash } from "node:crypto";
import { statSync } from "node:fs";
import type { BuildOptions } from "#agent/machine.ts";
import { replayLog } from "#agent/member/data/replay-log.ts";
import { scanDatabase } from "#agent/member/data/scan-database.ts";
import { JOIN_LOCK_KEY } from "#agent/rules/membership/cluster-keys.ts";
import { keepsUsers } from "#agent/rules/recovery/carryover.ts";
import { type BackupStoreAccess, openStore } from "#backup/backup-store.ts";
import { JOIN_RECORD_KEY } from "#discovery-api/health/join-record.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { type DataLocation, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { restoreMember } from "#etcd-core/data-dir/restore-member.ts";
import type { RestoreOptions } from "#etcd-core/storage/restored-database.ts";
import { HASH_BYTES } from "#etcd-core/storage/snapshot-file.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { RefusedError } from "#lib/errors.ts";
import { readFileChunks } from "#lib/files/read-file-chunks.ts";
import { listLastingLeases, listReleasedKeys, readUsersAndLeases } from "./users-and-leases.ts";

export interface StoppedBackupInput extends BackupStoreAccess {
  readonly data: DataLocation;
  readonly workFolder: string;
  /** The generation of the data's own cluster, so that every backup of the restored cluster counts as newer. */
  readonly generation: number;
  /** A revision that the cluster has committed. The backup may hold later ones too. */
  readonly revision: number;
}

/**
 * Stores the backup and returns its name. It removes no older backup, because the restore may be about to use the
 * oldest.
 */
export async function backUpStopped(input: StoppedBackupInput): Promise<string> {
  const { data, workFolder, generation, revision } = input;
  const store = await openStore(input);
  return replayLog(data, workFolder, (path, lastEntry) => {
    const clusterId = formatId(readMetadata(getDataPaths(data).wal).clusterId);
    const info = { time: Date.now(), clusterId, generation, revision, lastEntry, isOfStoppedMember: true };
    const uncompressedBytes = statSync(path).size + HASH_BYTES;
    return store.save({ ...info, uncompressedBytes }, readAsSnapshot(path), "all");
  });
}

/** A snapshot is the database, followed by its SHA-256. */
async function* readAsSnapshot(path: string): AsyncGenerator<Uint8Array> {
  const hash = createHash("sha256");
  for await (const chunk of readFileChunks(path)) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}

export interface BuildInput extends Omit<BuildOptions, "source"> {
  /** A stopped member's data, or the path of a fetched backup. */
  readonly source: DataLocation | string;
  /** The stopped member's data, for `carryover`. */
  readonly present?: DataLocation;
  readonly target: DataLocation;
  readonly workFolder: string;
}

/**
 * Stages a new cluster's data, from a member's data or from a backup. It replays the log before it raises the revision,
 * because transactions in the log compare revisions.
 * @returns the IDs of the members that had left.
 */
export async function buildCluster(input: BuildInput): Promise<readonly string[]> {
  const { source, target, workFolder } = input;
  if (typeof source === "string") return stageCluster(source, target, input, await carryOver(source, input));
  return replayLog(source, workFolder, (path) => stageCluster(path, target, input));
}

interface Changes {
  readonly buckets?: RestoreOptions["buckets"];
  /** In Latin-1. */
  readonly omittedKeys?: readonly string[];
}

/** Returns the changes that give a backup the present users and leases. */
async function carryOver(
  backupPath: string,
  { carryover, present: data, workFolder }: BuildInput,
): Promise<Changes> {
  if (carryover === undefined || data === undefined) return {};
  const present = await replayLog(data, workFolder, (path) => Promise.resolve(readUsersAndLeases(path)));
  const backup = readUsersAndLeases(backupPath);
  const enabled = { now: present.hasUsers, inBackup: backup.hasUsers };
  const users = keepsUsers(carryover, enabled) ? present.userBuckets : {};
  if (!carryover.checksLeases) return { buckets: users };
  const lease = listLastingLeases(backup, present);
  return { buckets: { ...users, lease }, omittedKeys: listReleasedKeys(backup, present) };
}

/**
 * These keys describe a membership change of the old cluster. If they were kept, the new cluster's machines would wait
 * for it to finish.
 */
const OBSOLETE_KEYS = [JOIN_LOCK_KEY, JOIN_RECORD_KEY];

/**
 * Writes the data directory of a recovered cluster's first member, from a database.
 * @param path A bbolt file.
 * @param target Must be empty. It is durable afterwards.
 * @returns the IDs of the members that had left.
 * @throws EnvironmentError, RefusedError, or a system error.
 */
async function stageCluster(
  path: string,
  target: DataLocation,
  { cluster, revision }: Omit<BuildOptions, "source">,
  { buckets, omittedKeys = [] }: Changes = {},
): Promise<readonly string[]> {
  const source = scanDatabase(path);
  if (revision <= source.revision)
    throw new RefusedError(
      "not_recovered",
      `the new cluster would start at revision ${revision}, but its data already has revision ${source.revision}`,
      { advice: "run the command again, because each attempt starts at a higher revision" },
    );
  const { wal } = getDataPaths(target);
  const omitted = new Set([...OBSOLETE_KEYS, ...omittedKeys]);
  await restoreMember({
    path,
    founded: cluster,
    name: cluster.members[0]?.name ?? "",
    dataDir: target.dataDir,
    walDir: wal,
    bumpTo: () => revision,
    clearsAlarms: true,
    clearsVersions: true,
    buckets,
    omitsRevision: (stored) => omitted.has(decodeLatin1(decodeMessage(KeyValueSchema, stored).key)),
  });
  return source.leftIds;
}
