/**
 * Ensures that only one process uses a data directory.
 *
 * Node cannot lock files, but SQLite can. An open transaction on `member/lock` holds a lock, which the operating system
 * releases when the process ends. etcd ignores this file and locks its own with flock, so we look for those in
 * /proc/locks.
 */
import { type BigIntStats, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import Database from "better-sqlite3";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";

export interface DataDirLock extends Disposable {
  release(): void;
}

/**
 * Locks `<dataDir>/member/lock`, whose folder must exist. A separate WAL directory gets `<walDir>.lock`, because two
 * members that share a disk might be given the same one. The parent of `walDir` is created if necessary.
 * @throws EnvironmentError data_dir_in_use if another quorate or an etcd uses the directory; data_dir_lock if locking
 *   fails for another reason.
 */
export function lockDataDir(dataDir: string, walDir?: string): DataDirLock {
  const locks = [lockFile(dataDir, join(dataDir, "member/lock"))];
  const release = (): void => {
    for (const lock of locks) lock.close();
  };
  try {
    const log = resolve(walDir ?? join(dataDir, "member/wal"));
    if (log !== resolve(dataDir, "member/wal")) locks.push(lockLog(log));
    const holder = describeLockHolder([...listFilesWithSuffix(".wal", log), join(dataDir, "member/snap/db")]);
    if (holder !== undefined) throw inUseError(dataDir, holder);
  } catch (error) {
    release();
    throw error;
  }
  return { release, [Symbol.dispose]: release };
}

function lockLog(log: string): Database.Database {
  const path = `${log}.lock`;
  try {
    makeDirectory(dirname(path));
  } catch (error) {
    throw lockError(log, path, error);
  }
  return lockFile(log, path);
}

/**
 * Locks a file until the returned database is closed or garbage-collected.
 * @throws The same errors as `lockDataDir`.
 */
export function lockFile(directory: string, path: string): Database.Database {
  let database: Database.Database | undefined;
  try {
    database = new Database(path, { timeout: 0 });
    // Keep the journal in memory, so that locking also works on a full disk.
    database.pragma("journal_mode = MEMORY");
    database.exec("BEGIN EXCLUSIVE");
    return database;
  } catch (error) {
    database?.close();
    if (error instanceof Database.SqliteError && error.code.startsWith("SQLITE_BUSY"))
      throw inUseError(directory, `another process holds ${path}`, error);
    throw lockError(directory, path, error);
  }
}

function lockError(directory: string, path: string, cause: unknown): EnvironmentError {
  const text = getErrorMessage(cause);
  return new EnvironmentError("data_dir_lock", `cannot lock ${directory} with ${path}: ${text}`, { cause });
}

function inUseError(directory: string, why: string, cause?: unknown): EnvironmentError {
  return new EnvironmentError("data_dir_in_use", `the data directory ${directory} is in use: ${why}`, {
    advice: "stop that process, or choose another directory (--data-dir, --wal-dir)",
    cause,
  });
}

/** Describes the holder of a flock on any of the files. Returns undefined if no holder is known. */
function describeLockHolder(paths: readonly string[]): string | undefined {
  const holders = readFlocks();
  for (const path of paths) {
    const pid = holders.get(formatFileKey(statSync(path, { bigint: true, throwIfNoEntry: false })));
    if (pid !== undefined) return `process ${pid} (possibly etcd) has locked ${path}`;
  }
  return undefined;
}

/** Returns the ID of the process that holds each flock, keyed by the file's `major:minor:inode`. */
function readFlocks(): ReadonlyMap<string, string> {
  // Without /proc/locks we can detect only other quorate processes.
  const text = readOrEmpty("/proc/locks");
  const holders = new Map<string, string>();
  // 1: FLOCK  ADVISORY  WRITE 1234 fe:00:5678 0 EOF
  for (const [, pid = "", major = "", minor = "", inode = ""] of text.matchAll(
    /: FLOCK +\S+ +\S+ +(-?\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /g,
  ))
    holders.set(`${Number.parseInt(major, 16)}:${Number.parseInt(minor, 16)}:${inode}`, pid);
  return holders;
}

/** Identifies a file as `major:minor:inode`. The device number is split as in glibc's `gnu_dev_major`. */
function formatFileKey(stats: BigIntStats | undefined): string {
  if (stats === undefined) return "";
  const { dev, ino } = stats;
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn);
  const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn);
  return `${major}:${minor}:${ino}`;
}
