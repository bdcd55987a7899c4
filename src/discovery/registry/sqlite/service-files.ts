/**
 * Packs the files that the service generates into a backup: its admin key, and its ACME keys and certificate. They go
 * into a separate table, which no migration knows, so a backup is still a single registry file.
 */
import { closeSync, existsSync, globSync, openSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import type Database from "better-sqlite3";
import { ADMIN_KEY_FILE } from "#discovery/config/serve-flags.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { writePrivateFile } from "#net/pki/key-files.ts";
import { readForeignPkiFile } from "#net/pki/reloading.ts";
import { checkOnlyTables, checkRegistryFormat } from "./migrations.ts";
import { openExclusively, withRegistryErrors } from "./sqlite-file.ts";

export interface ServiceFile {
  /** Relative to the data directory. */
  readonly path: string;
  readonly content: Buffer;
}

const ACME_FILE = /^acme\/[\w-][\w.-]*\/(?:account\.key|[\w.-]+\.pem)$/;
/** This byte of the header is 1 in a backup, and 2 once a service has used the file (https://sqlite.org/fileformat.html). */
const WRITE_VERSION_AT = 18;

/** Limits where files are restored, so that a tampered backup cannot write anywhere else. */
const isServiceFile = (path: string): boolean => path === ADMIN_KEY_FILE || ACME_FILE.test(path);

/**
 * Reads the generated files in the data directory.
 * @throws EnvironmentError if a file is unreadable, because the backup would be incomplete.
 */
export function collectServiceFiles(dataDir: string): ServiceFile[] {
  return globSync([ADMIN_KEY_FILE, "acme/*/*"], { cwd: dataDir })
    .filter(isServiceFile)
    .toSorted()
    .map((path) => ({ path, content: readForeignPkiFile("key", join(dataDir, path)) }));
}

export function packServiceFiles(db: Database.Database, files: readonly ServiceFile[]): void {
  if (files.length === 0) return;
  db.exec("CREATE TABLE IF NOT EXISTS service_files (path TEXT PRIMARY KEY, content BLOB NOT NULL) STRICT");
  const insert = db.prepare("INSERT OR REPLACE INTO service_files VALUES (?, ?)");
  for (const { path, content } of files) insert.run(path, content);
}

/**
 * Returns the files packed in a backup. For a registry that a service has used, it returns none and takes no lock.
 * @throws EnvironmentError
 */
export function readPackedFiles(file: string): ServiceFile[] {
  if (!isBackup(file)) return [];
  return useDatabase(file, (db) => {
    if (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'service_files'").get() === undefined) return [];
    checkOnlyTables(db, file);
    const rows = db.prepare<[], ServiceFile>("SELECT path, content FROM service_files ORDER BY path").all();
    return rows.filter(({ path }) => isServiceFile(path));
  });
}

/**
 * Moves the files out of a restored registry into its directory. After an interruption, the next call finishes the
 * work.
 * @returns a message about each file that changed.
 * @throws EnvironmentError
 */
export function unpackServiceFiles(registry: string): string[] {
  const files = readPackedFiles(registry);
  if (files.length === 0) return [];
  // A backup that the service is going to reject must stay complete.
  useDatabase(registry, (db) => checkRegistryFormat(db, registry));
  const changes = restoreServiceFiles(files, dirname(registry));
  changeDatabase(registry, (db) => db.exec("PRAGMA secure_delete = ON; DROP TABLE service_files"));
  return changes;
}

/**
 * Writes a backup's files to the data directory. An existing certificate is kept, because it is probably newer. So is an
 * existing admin key, because the backup's may have leaked. The ACME account key replaces one from a new server's first start.
 * @returns a message about each file that changed.
 * @throws EnvironmentError
 */
export function restoreServiceFiles(files: readonly ServiceFile[], dataDir: string): string[] {
  return files.flatMap(({ path, content }) => {
    const target = join(dataDir, path);
    const existing = existsSync(target) ? readForeignPkiFile("key", target) : undefined;
    if (existing !== undefined && (existing.equals(content) || path.endsWith(".pem"))) return [];
    if (existing !== undefined && path === ADMIN_KEY_FILE) {
      writePrivateFile(`${target}.backup`, content);
      return [`kept ${target}; the admin key from the backup is in ${target}.backup, and is not valid`];
    }
    if (existing !== undefined) writePrivateFile(`${target}.replaced`, existing);
    writePrivateFile(target, content);
    const former = existing === undefined ? "" : `; the former key is in ${target}.replaced`;
    return [`restored ${target} from the backup${former}`];
  });
}

/** Keeps a copy that is up to date from being taken for a backup. Call it after `unpackServiceFiles`. */
export function markAsCurrent(registry: string): void {
  changeDatabase(registry, (db) => db.pragma("journal_mode = WAL"));
}

/** Whether the file is a backup that no service has opened yet. */
export function isBackup(file: string): boolean {
  // Do not open a registry that is in use: closing the descriptor would release this process's lock on it.
  if (existsSync(`${file}-wal`)) return false;
  const header = Buffer.alloc(WRITE_VERSION_AT + 1);
  let descriptor: number | undefined;
  try {
    descriptor = openSync(file, "r");
    readSync(descriptor, header);
  } catch {
    // Opening the registry creates a missing file, and explains any other failure.
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
  return header[WRITE_VERSION_AT] === 1;
}

/** SQLite does not sync the folder after it has deleted its journal, so a power cut could bring that back. */
function changeDatabase(file: string, change: (db: Database.Database) => unknown): void {
  useDatabase(file, change);
  withRegistryErrors(file, () => syncPath(dirname(file)));
}

function useDatabase<T>(file: string, work: (db: Database.Database) => T): T {
  return withRegistryErrors(file, () => {
    const db = openExclusively(file);
    try {
      return work(db);
    } finally {
      db.close();
    }
  });
}
