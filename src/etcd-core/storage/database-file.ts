/** Reads a v3 database in the same way whether etcd or a node wrote it. */

import type { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import { readBbolt } from "#etcd-core/bbolt/reader.ts";
import { EnvironmentError, getErrorCode, RefusedError, toProblem } from "#lib/errors.ts";
import type { BackendBucket, StoredRevision } from "./backend.ts";
import { decodeRevisionKey } from "./revision-key.ts";
import { type FileContents, readSqlite } from "./sqlite/sqlite-file.ts";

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
    return withDatabaseFile(path, read);
  } catch (cause) {
    if (cause instanceof EnvironmentError || getErrorCode(cause) === "") throw cause;
    const isDamage = cause instanceof RefusedError || getErrorCode(cause).startsWith("SQLITE_CORRUPT");
    const problem = `cannot use the database ${path}: ${toProblem(cause).problem}`;
    throw new EnvironmentError(isDamage ? "backend_damaged" : "data_dir", problem, { cause });
  }
}

/** Like `readDatabaseFile`, but it leaves the errors as they are. */
export function withDatabaseFile<T>(path: string, read: (file: DatabaseFile) => T): T {
  if (isSqlite(path)) return readSqlite(path, (file) => read(wrapSqlite(file)));
  return readBbolt(path, (file) => read(wrapBbolt(file)));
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
