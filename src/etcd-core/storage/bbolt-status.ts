/** The `snapshot status` summary of a bbolt file. Pure. Source: etcd `etcdutl/snapshot/v3_snapshot.go` (Status). */
import { Crc } from "#lib/bytes/crc.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import type { BboltDatabase } from "../bbolt/database.ts";
import { readLatestRevision } from "./restored-database.ts";

export interface BboltStatus {
  /** CRC-32C over names, keys and values of all buckets. */
  readonly hash: number;
  /** The latest revision, or 0 for a database without revisions. */
  readonly revision: number;
  /** The number of keys in all buckets. */
  readonly totalKey: number;
  /** The database size in bytes. The file may be longer. */
  readonly totalSize: number;
}

/**
 * Computes the summary. It reads the whole database, so it also detects damage.
 * @throws RefusedError bbolt_damaged
 */
export function computeBboltStatus(database: BboltDatabase): BboltStatus {
  const crc = new Crc();
  let totalKey = 0;
  for (const name of database.listBuckets()) {
    crc.add(utf8Encode(name));
    for (const { key, value } of database.items(name)) {
      crc.add(key);
      crc.add(value);
      totalKey += 1;
    }
  }
  return { hash: crc.value(), revision: readLatestRevision(database), totalKey, totalSize: database.size };
}
