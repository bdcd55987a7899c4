/** Exports the database of a stopped member in etcd's format. */
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { RefusedError } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { hasBboltData, readBbolt } from "../bbolt/reader.ts";
import { buildBboltFile } from "./bbolt-contents.ts";
import { readFileConsistentIndex } from "./consistent-index.ts";
import { findNewestGeneration, getGenerationPath } from "./generations.ts";
import { withHash } from "./snapshot-file.ts";
import { FileContents, openFile } from "./sqlite/sqlite-file.ts";

export interface ExportResult {
  readonly path: string;
  readonly revision: number;
  readonly consistentIndex: number;
  /** The database size, without a snapshot's hash. */
  readonly bytes: number;
}

/** The same mode as etcd's files. */
const MODE = 0o600;

/**
 * Writes `db` into `folder`, where etcd expects it. Replaces an existing `db` unless that is newer.
 * @param folder `member/snap`, which must not be in use.
 * @throws RefusedError no_database, newer_database; EnvironmentError.
 */
export async function exportForEtcd(folder: string): Promise<ExportResult> {
  const result = await exportDatabase(folder, join(folder, "db"));
  // The member may have stopped before it installed a database from the leader. etcd looks for that database under the
  // name `INDEX.snap.db`.
  for (const received of listFilesWithSuffix(".snap.sqlite", folder)) {
    const index = Number.parseInt(basename(received), 16);
    if (index > result.consistentIndex) await convertReceived(received);
  }
  return result;
}

async function convertReceived(file: string): Promise<void> {
  const db = openFile(file, "read");
  try {
    const { chunks } = buildBboltFile(new FileContents(db, file));
    await writeFileDurably(file.replace(/\.sqlite$/, ".db"), MODE, chunks());
  } finally {
    db.close();
  }
}

/**
 * Writes a snapshot as `etcdctl snapshot save` does.
 * @throws RefusedError no_database, newer_database, file_exists; EnvironmentError.
 */
export async function exportSnapshot(folder: string, path: string): Promise<ExportResult> {
  if (existsSync(path)) {
    throw new RefusedError("file_exists", `${path} already exists`, {
      advice: "choose another file or move it away",
    });
  }
  return exportDatabase(folder, path, withHash);
}

/** Writes the database, by default without a hash. @throws RefusedError no_database, newer_database; EnvironmentError. */
export async function exportDatabase(
  folder: string,
  path: string,
  transform: (chunks: Iterable<Uint8Array>) => Iterable<Uint8Array> = (chunks) => chunks,
): Promise<ExportResult> {
  const generation = findNewestGeneration(folder);
  if (generation === 0) {
    throw new RefusedError("no_database", `there is no quorate v3 database in ${folder}: v3-*.sqlite`);
  }
  const file = getGenerationPath(folder, generation);
  const db = openFile(file, "read");
  try {
    db.exec("BEGIN");
    const contents = new FileContents(db, file);
    const consistentIndex = readFileConsistentIndex(contents);
    checkNotNewer(join(folder, "db"), consistentIndex);
    const { size, chunks } = buildBboltFile(contents);
    await writeFileDurably(path, MODE, transform(chunks()));
    return { path, revision: contents.readLastRevision()?.main ?? 0, consistentIndex, bytes: size };
  } finally {
    db.close();
  }
}

function checkNotNewer(path: string, consistentIndex: number): void {
  const index = hasBboltData(path) ? readBbolt(path, readFileConsistentIndex) : 0;
  if (index <= consistentIndex) return;
  throw new RefusedError(
    "newer_database",
    `${path} is at entry ${index}, but quorate's database is at ${consistentIndex}: etcd has run here since`,
    { advice: "start quorate once to import its changes" },
  );
}
