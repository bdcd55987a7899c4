/** What SQLite and the file system say of a backend's file, as an EnvironmentError that says what to do. */
import Database from "better-sqlite3";
import { EnvironmentError } from "../../../lib/errors.ts";

const ADVICE: readonly (readonly [prefix: string, code: string, sentence: string])[] = [
  ["SQLITE_FULL", "disk_full", "the disk is full; free space"],
  ["ENOSPC", "disk_full", "the disk is full; free space"],
  ["EDQUOT", "disk_full", "the disk quota is used up; raise it or free space"],
  ["SQLITE_READONLY", "backend_read_only", "it cannot be written; make the file and its folder writable"],
  ["EROFS", "backend_read_only", "its file system is mounted read-only; mount it writable"],
  ["EACCES", "backend_unwritable", "permission denied; make the file and its folder readable and writable"],
  ["EPERM", "backend_unwritable", "permission denied; make the file and its folder readable and writable"],
  ["SQLITE_CANTOPEN", "backend_unwritable", "it cannot be opened; check the folder and its permissions"],
  ["ENOENT", "backend_missing", "it is not there"],
  ["SQLITE_BUSY", "backend_in_use", "another process uses it; stop that one"],
  ["SQLITE_LOCKED", "backend_in_use", "another process uses it; stop that one"],
  ["SQLITE_NOTADB", "backend_damaged", "it is no SQLite database"],
  ["SQLITE_CORRUPT", "backend_damaged", "it is damaged"],
  [
    "SQLITE_IOERR",
    "disk_error",
    "the disk reports an error; look at the system's log, the disk may be failing",
  ],
  ["EIO", "disk_error", "the disk reports an error; look at the system's log, the disk may be failing"],
];

/** A member whose file is damaged cannot make it anew from its log, which begins after a snapshot. */
const REPLACE =
  "; remove this member from the cluster and add it again with an empty data directory, or restore a snapshot " +
  "(`quorate ctl snapshot restore`)";

/** What has ended when it could not be written: the member, or what it was asked for alone. */
export type Ended = "member" | "request";

const RETRY: Readonly<Record<Ended, string>> = {
  member: " and start again: the log holds what is missing",
  request: " and ask again: nothing has changed",
};

/**
 * @param path Of the file.
 * @returns `error` itself where it is not the machine's doing.
 */
export function sqliteFailure(path: string, error: unknown, ended: Ended = "member"): unknown {
  const code = codeOf(error);
  const advice = ADVICE.find(([prefix]) => code.startsWith(prefix));
  if (advice === undefined) return error;
  const [, stable, sentence] = advice;
  const more = stable === "backend_damaged" ? REPLACE : stable === "disk_full" ? RETRY[ended] : "";
  return new EnvironmentError(stable, `v3 database ${path}: ${sentence}${more} (${code})`, { cause: error });
}

/** The file holds something, but not what this program wrote. */
export function damaged(path: string, what: string): EnvironmentError {
  return new EnvironmentError("backend_damaged", `v3 database ${path}: ${what}${REPLACE}`);
}

function codeOf(error: unknown): string {
  if (error instanceof Database.SqliteError) return error.code;
  return error instanceof Error && "code" in error && typeof error.code === "string" ? error.code : "";
}

/** A failure on its way from one thread to another, where it would lose its class. */
export interface Failure {
  readonly code: string;
  readonly message: string;
}

/** @throws `error` itself where it is our own bug: the thread, and with it the process, ends. */
export function toFailure(path: string, error: unknown, ended?: Ended): Failure {
  const failure = sqliteFailure(path, error, ended);
  if (!(failure instanceof EnvironmentError)) throw error;
  return { code: failure.code, message: failure.message };
}

export const fromFailure = ({ code, message }: Failure): EnvironmentError =>
  new EnvironmentError(code, message);
