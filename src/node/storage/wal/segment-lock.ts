/**
 * Keeps an etcd off the segment that is written. etcd locks each segment that it opens from its first byte to its last
 * (fcntl, `client/pkg/fileutil/lock_linux.go`), and gives up where it cannot. Node has no such call; SQLite has: it
 * takes a lock on bytes far beyond the end of the file before it finds that this is no database of its own, and in its
 * exclusive mode it does not let go of it. Nothing is written.
 *
 * The system drops the lock when this process closes the file, by whatever descriptor.
 */
import Database from "better-sqlite3";

export interface SegmentLock {
  close(): void;
}

/** @throws Error where another process has locked the file. */
export function lockSegment(path: string): SegmentLock {
  const database = new Database(path, { readonly: true, fileMustExist: true, timeout: 0 });
  try {
    database.pragma("locking_mode = EXCLUSIVE");
    database.prepare("SELECT 1 FROM sqlite_master").get();
  } catch (error) {
    const code = error instanceof Database.SqliteError ? error.code : "";
    if (code.startsWith("SQLITE_BUSY")) {
      database.close();
      throw new Error(`another process (an etcd?) has locked ${path}; stop it first`, { cause: error });
    }
    // SQLITE_NOTADB is expected. Any other error means a file system without locks, which etcd cannot use either.
  }
  return database;
}
