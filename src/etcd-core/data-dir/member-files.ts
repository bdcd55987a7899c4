/** Finds the snapshot, the database and the part of the log from which a member would start. */

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { EMPTY_LOG, type LogPosition } from "#etcd-api/peers/log-position.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import type { Entry } from "#raft/message.ts";
import { readDatabaseFile } from "../storage/database-file.ts";
import { StoredLog } from "../wal/stored-log.ts";
import { type DataLocation, type DataPaths, getDataPaths } from "./data-paths.ts";
import { withDiskErrors } from "./disk-errors.ts";
import { listDatabases, summarizeDatabase } from "./has-member-data.ts";

export interface MemberFiles {
  /**
   * The snapshot from which the member would start. Its index is 0 if the member would replay the log from the first
   * entry. Its file may be missing.
   */
  readonly snapshot: { readonly index: number; readonly path: string };
  /** Undefined if there is no database yet, which is only allowed while the snapshot's index is 0. */
  readonly database: DatabaseHead | undefined;
  /** The database lacks the entries above this index. */
  readonly appliedIndex: number;
  readonly lastEntry: LogPosition;
  /** Yields all entries above an index, committed or not. An entry's data is valid until the next one is read. */
  readEntries(after: number): Iterable<Entry>;
}

interface DatabaseHead {
  readonly path: string;
  readonly index: number;
  readonly members: readonly Member[];
}

/** Opens the files. It checks the whole log, but only the head of the database. @throws EnvironmentError */
export function openMemberFiles({ wal, snapshots }: DataPaths): MemberFiles {
  const log = new StoredLog(wal);
  const own = findOwnDatabase(snapshots);
  const toPath = ({ term, index }: LogPosition): string =>
    join(snapshots, `${toPaddedHex(term)}-${toPaddedHex(index)}.snap`);
  const start =
    log.marks.find((mark) => mark.index <= (own?.index ?? 0) || existsSync(toPath(mark))) ?? EMPTY_LOG;
  const database = chooseDatabase(snapshots, own, start.index);
  const appliedIndex = Math.max(start.index, database?.index ?? 0);
  const end = log.findEnd(start);
  return {
    snapshot: { index: start.index, path: toPath(start) },
    database,
    appliedIndex,
    // The database can be ahead of the log, because etcd applies a committed entry while it is still writing that entry
    // to its log.
    lastEntry: { term: end.term, index: Math.max(end.index, appliedIndex) },
    readEntries: (after) => log.readEntries(after, end.index),
  };
}

/** After an interrupted migration, the folder has both etcd's database and a node's. The newer one counts. */
function findOwnDatabase(folder: string): DatabaseHead | undefined {
  return listDatabases(folder)
    .map(readHead)
    .toSorted((a, b) => b.index - a.index)[0];
}

function chooseDatabase(
  folder: string,
  own: DatabaseHead | undefined,
  needed: number,
): DatabaseHead | undefined {
  if ((own?.index ?? 0) >= needed) return own;
  // A crash may have interrupted the installation of the leader's database.
  const received = ["db", "sqlite"]
    .map((format) => join(folder, `${toPaddedHex(needed)}.snap.${format}`))
    .find((path) => existsSync(path));
  if (received !== undefined) return readHead(received);
  // Accept a database that has no index because it was never used. If it has no members either, etcd has created it in
  // place of a lost file.
  if (own?.index === 0 && own.members.length > 0) return own;
  throw new EnvironmentError(
    "backend_behind",
    `the database in ${folder} is missing, or older than the snapshot at index ${needed}`,
  );
}

function readHead(path: string): DatabaseHead {
  const { consistentIndex: index, members } = readDatabaseFile(path, summarizeDatabase);
  return { path, index, members };
}

interface DataStats {
  /** Changes with every write. It is empty if there are no files, or if their folders cannot be listed. */
  readonly fingerprint: string;
  /** The size of all files together. */
  readonly bytes: number;
}

/** Returns a value that changes with a member's files, without reading them. @throws EnvironmentError data_dir */
export function statData(location: DataLocation): DataStats {
  const { wal, snapshots } = getDataPaths(location);
  let fingerprint = "";
  let bytes = 0;
  for (const path of [...listFilesWithSuffix(".wal", wal), ...listFilesWithSuffix("", snapshots)]) {
    const stats = withDiskErrors("read the member's data", () => statSync(path, { throwIfNoEntry: false }));
    // Skip shared memory and empty files: merely reading an SQLite database changes its `-shm` file, and creates an
    // empty `-wal` file.
    if (stats === undefined || stats.size === 0 || path.endsWith("-shm")) continue;
    fingerprint += `${path} ${stats.ino} ${stats.size} ${stats.mtimeMs}\n`;
    bytes += stats.size;
  }
  return { fingerprint, bytes };
}

interface DatabaseStats {
  readonly bytes: number;
  /** Milliseconds since 1970. A start of the member changes it too. */
  readonly modifiedAt: number;
}

/**
 * Measures a member's database without opening it.
 * Both numbers are 0 without a database.
 */
export function statDatabase({ database }: MemberFiles): DatabaseStats {
  let bytes = 0;
  let modifiedAt = 0;
  // SQLite keeps the newest changes in a second file.
  const paths = database === undefined ? [] : [database.path, `${database.path}-wal`];
  for (const path of paths) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined || stats.size === 0) continue;
    bytes += stats.size;
    modifiedAt = Math.max(modifiedAt, Math.floor(stats.mtimeMs));
  }
  return { bytes, modifiedAt };
}
