/**
 * One process at a time works on a data directory.
 *
 * Node has no call that locks a file, but SQLite has one: an open transaction on `member/lock` holds it, and the system
 * lets go of it with the process, however that ends. An etcd does not know this file; it locks its own (flock), which
 * the system lists in /proc/locks.
 */
import { type BigIntStats, readFileSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import Database from "better-sqlite3";
import { EnvironmentError, messageOf } from "../../../lib/errors.ts";
import { filesEnding } from "../../../lib/files-ending.ts";
import { makeDirectory } from "../../../lib/make-directory.ts";

export interface DataDirLock {
  release(): void;
}

/**
 * Takes `<dataDir>/member/lock` for this process, until `release` or the end of the process, and `<walDir>.lock` where
 * the log lies elsewhere: two members may share a disk for their logs, and be given the same folder. `<dataDir>/member`
 * exists; the folder above `walDir` is made if need be.
 * @param walDir Where the log is, if not below `dataDir`.
 * @throws EnvironmentError data_dir_in_use when another quorate, or an etcd, runs on this directory; data_dir_lock when
 * it cannot be locked at all.
 */
export function lockDataDir(dataDir: string, walDir?: string): DataDirLock {
  const locks = [lockFile(dataDir, join(dataDir, "member/lock"))];
  const release = (): void => {
    for (const lock of locks) lock.close();
  };
  try {
    const log = resolve(walDir ?? join(dataDir, "member/wal"));
    if (log !== resolve(dataDir, "member/wal")) locks.push(lockLog(log));
    const holder = lockedFile([...filesEnding(".wal", log), join(dataDir, "member/snap/db")]);
    if (holder !== undefined) throw inUse(dataDir, holder);
  } catch (error) {
    release();
    throw error;
  }
  return { release };
}

function lockLog(log: string): Database.Database {
  const path = `${log}.lock`;
  try {
    makeDirectory(dirname(path));
  } catch (error) {
    throw notLockable(log, path, error);
  }
  return lockFile(log, path);
}

function lockFile(directory: string, path: string): Database.Database {
  let database: Database.Database | undefined;
  try {
    database = new Database(path, { timeout: 0 });
    database.exec("BEGIN EXCLUSIVE");
    return database;
  } catch (error) {
    database?.close();
    if (error instanceof Database.SqliteError && error.code.startsWith("SQLITE_BUSY"))
      throw inUse(directory, `another process holds ${path}`, error);
    throw notLockable(directory, path, error);
  }
}

function notLockable(directory: string, path: string, cause: unknown): EnvironmentError {
  const text = messageOf(cause);
  return new EnvironmentError("data_dir_lock", `cannot lock ${directory} by ${path}: ${text}`, { cause });
}

function inUse(directory: string, why: string, cause?: unknown): EnvironmentError {
  return new EnvironmentError(
    "data_dir_in_use",
    `the data directory ${directory} is in use: ${why}; stop that process, or give this one a directory of its own (--data-dir, --wal-dir)`,
    { cause },
  );
}

/** Says who holds a lock of etcd's kind on one of these files; undefined: nobody, or there is no way to tell. */
function lockedFile(paths: readonly string[]): string | undefined {
  const holders = flocks();
  for (const path of paths) {
    const pid = holders.get(fileKey(statSync(path, { bigint: true, throwIfNoEntry: false })));
    if (pid !== undefined) return `process ${pid} (an etcd?) has locked ${path}`;
  }
  return undefined;
}

/** Process ids by file, as `major:minor:inode`. */
function flocks(): ReadonlyMap<string, string> {
  let text: string;
  try {
    text = readFileSync("/proc/locks", "utf8");
  } catch {
    // A system without it: the lock among ourselves is all there is.
    return new Map();
  }
  const holders = new Map<string, string>();
  // 1: FLOCK  ADVISORY  WRITE 1234 fe:00:5678 0 EOF
  for (const [, pid = "", major = "", minor = "", inode = ""] of text.matchAll(
    /: FLOCK +\S+ +\S+ +(-?\d+) ([0-9a-f]+):([0-9a-f]+):(\d+) /g,
  ))
    holders.set(`${Number.parseInt(major, 16)}:${Number.parseInt(minor, 16)}:${inode}`, pid);
  return holders;
}

/** The device number holds major and minor in pieces (glibc `gnu_dev_major`). */
function fileKey(stats: BigIntStats | undefined): string {
  if (stats === undefined) return "";
  const { dev, ino } = stats;
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & ~0xfffn);
  const minor = (dev & 0xffn) | ((dev >> 12n) & ~0xffn);
  return `${major}:${minor}:${ino}`;
}
