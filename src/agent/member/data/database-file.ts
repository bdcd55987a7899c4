/** Reads a v3 database in the same way whether etcd or a node wrote it. */

import { LEFT_KEY, parseLeft } from "#agent/rules/membership/join-record.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { readBbolt } from "#etcd-core/bbolt/reader.ts";
import { type BackendBucket, BUCKETS, type StoredRevision } from "#etcd-core/storage/backend.ts";
import { readFileConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { decodeRevisionKey, SCHEDULED_COMPACTION } from "#etcd-core/storage/revision-key.ts";
import { checkSnapshotHash } from "#etcd-core/storage/snapshot-file.ts";
import { type FileContents, readSqlite } from "#etcd-core/storage/sqlite-file.ts";
import { compareBytes } from "#lib/bytes/bytes.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { EnvironmentError, getErrorCode, RefusedError, toProblem } from "#lib/errors.ts";

export interface DatabaseFile {
  get(bucket: BackendBucket, key: Uint8Array): Uint8Array | undefined;
  values(bucket: BackendBucket): Uint8Array[];
  revisions(): Iterable<StoredRevision>;
}

export function isSqlite(path: string): boolean {
  return path.endsWith(".sqlite");
}

/**
 * Opens the file for the duration of `read`, which must be synchronous.
 * @throws EnvironmentError backend_damaged, or another code if the file cannot be read.
 */
export function readDatabaseFile<T>(path: string, read: (file: DatabaseFile) => T): T {
  try {
    if (isSqlite(path)) return readSqlite(path, (file) => read(wrapSqlite(file)));
    return readBbolt(path, (file) => read(wrapBbolt(file)));
  } catch (cause) {
    if (cause instanceof EnvironmentError || getErrorCode(cause) === "") throw cause;
    const isDamage = cause instanceof RefusedError || getErrorCode(cause).startsWith("SQLITE_CORRUPT");
    const problem = `cannot use the database ${path}: ${toProblem(cause).problem}`;
    throw new EnvironmentError(isDamage ? "backend_damaged" : "data_dir", problem, { cause });
  }
}

function wrapSqlite(file: FileContents): DatabaseFile {
  return {
    get: (bucket, key) => file.get(bucket, key),
    values: (bucket) => file.entries(bucket).map(([, value]) => value),
    revisions: () => file.revisions(),
  };
}

function wrapBbolt(file: BboltDatabase): DatabaseFile {
  return {
    get: (bucket, key) => file.get(bucket, key),
    values: (bucket) => Array.from(file.items(bucket), ({ value }) => value),
    *revisions() {
      for (const { key, value } of file.items("key")) yield { ...decodeRevisionKey(key), value };
    },
  };
}

export interface DatabaseScan {
  /** The index of the last entry that the database has applied. */
  readonly index: number;
  readonly revision: number;
  readonly leftIds: readonly string[];
}

const LEFT = utf8Encode(LEFT_KEY);

/**
 * Reads every item of a database, which proves that its structure is intact. Returns its index, its revision and the
 * members that have left.
 * @throws the errors of `readDatabaseFile`.
 */
export function scanDatabase(path: string): DatabaseScan {
  return readDatabaseFile(path, (file) => {
    for (const bucket of BUCKETS) file.values(bucket);
    // A compaction can remove the last revision, if that was a deletion.
    const compacted = file.get("meta", utf8Encode(SCHEDULED_COMPACTION));
    let revision = Math.max(1, compacted === undefined ? 0 : decodeRevisionKey(compacted).main);
    let left = "";
    for (const stored of file.revisions()) {
      revision = Math.max(revision, stored.main);
      const { key, value } = decodeMessage(KeyValueSchema, stored.value);
      if (compareBytes(key, LEFT) === 0) left = utf8Decode(value);
    }
    return { index: readFileConsistentIndex(file), revision, leftIds: parseLeft(left) };
  });
}

/**
 * Checks the hash of a file from `etcdctl snapshot save`, and scans it.
 * @throws RefusedError snapshot_hash, or the errors of `scanDatabase`.
 */
export async function checkSnapshot(path: string): Promise<DatabaseScan> {
  await checkSnapshotHash(path);
  return scanDatabase(path);
}
