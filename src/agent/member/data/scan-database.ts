/** Checks that a v3 database is intact, and reads what a recovery needs to know about it. */

import { LEFT_KEY, parseLeft } from "#agent/rules/membership/cluster-keys.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { BUCKETS } from "#etcd-core/storage/backend.ts";
import { readFileConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { readDatabaseFile } from "#etcd-core/storage/database-file.ts";
import { decodeRevisionKey, SCHEDULED_COMPACTION } from "#etcd-core/storage/revision-key.ts";
import { checkSnapshotHash } from "#etcd-core/storage/snapshot-file.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";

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
      if (Buffer.compare(key, LEFT) === 0) left = utf8Decode(value);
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
