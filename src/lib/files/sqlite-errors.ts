/** Translates SQLite and file system errors into messages that tell the operator what to do. */
import type { ErrorCode } from "../error-codes.ts";
import { getErrorCode, type Problem } from "../errors.ts";

/** The codes are prefixes, because SQLite extends them: `SQLITE_IOERR_FSYNC`. */
const FAILURES = [
  // SQLite reports an I/O error if the `-shm` file is the first that cannot grow (https://sqlite.org/rescode.html#ioerr_shmsize).
  ["diskFull", ["SQLITE_FULL", "SQLITE_IOERR_SHMSIZE", "ENOSPC"], "the disk is full", "free space"],
  ["diskFull", ["EDQUOT"], "the disk quota is used up", "raise it or free space"],
  ["readOnly", ["SQLITE_READONLY"], "it cannot be written", "make the file and its folder writable"],
  ["readOnly", ["EROFS"], "its file system is mounted read-only", "mount it writable"],
  ["denied", ["EACCES", "EPERM"], "permission denied", "make the file and its folder readable and writable"],
  ["denied", ["SQLITE_CANTOPEN"], "it cannot be opened", "check the path and its permissions"],
  ["badPath", ["ENOTDIR", "EEXIST"], "part of its path is a file, not a folder"],
  ["badPath", ["EISDIR"], "it is a folder"],
  ["missing", ["ENOENT"], "the path does not exist"],
  ["inUse", ["SQLITE_BUSY", "SQLITE_LOCKED"], "another process is using it"],
  ["notDatabase", ["SQLITE_NOTADB"], "it is not an SQLite database"],
  ["damaged", ["SQLITE_CORRUPT"], "it is damaged"],
  ["io", ["SQLITE_IOERR", "EIO"], "the disk reports an error", "check the system log for a failing disk"],
  ["io", ["ESTALE"], "the file server has lost it", "check the server, and restart"],
] as const;

interface CallerAdvice {
  readonly code: ErrorCode;
  /** Appended to the shared description of the problem. */
  readonly detail?: string;
  /** Appended to the shared advice, if this kind of failure has any. */
  readonly advice?: string;
}

/** The caller's stable error code and its own words for each kind of failure. */
export type SqliteAdvice = { readonly [kind in (typeof FAILURES)[number][0]]?: CallerAdvice };

/**
 * Describes an SQLite or file system error for the operator. Returns undefined if `advice` does not cover the error. A
 * violated constraint, for example, is a bug in quorate and not something that the operator can fix.
 */
export function explainSqliteError(
  error: unknown,
  advice: SqliteAdvice,
): (Problem & { readonly code: ErrorCode }) | undefined {
  const cause = getErrorCode(error);
  for (const [kind, prefixes, problem, sharedAdvice = ""] of FAILURES) {
    if (advice[kind] === undefined || !prefixes.some((prefix) => cause.startsWith(prefix))) continue;
    const { code, detail = "", advice: ownAdvice = "" } = advice[kind];
    const remedy = sharedAdvice + ownAdvice;
    return remedy === ""
      ? { code, problem: `${problem}${detail} (${cause})` }
      : { code, problem: problem + detail, advice: `${remedy} (${cause})` };
  }
  return undefined;
}
