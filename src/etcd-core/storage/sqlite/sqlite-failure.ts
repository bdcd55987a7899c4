/** Error codes and advice for failures of the v3 database file. */
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, type Problem, toProblem } from "#lib/errors.ts";
import { explainSqliteError, type SqliteAdvice } from "#lib/files/sqlite-errors.ts";

/** A member cannot rebuild a damaged file from its log, because the log starts after a snapshot. */
const REPLACE =
  "remove this member from the cluster and add it again with an empty data directory; only if the cluster has lost " +
  "its quorum, restore a snapshot (`quorate ctl snapshot restore`)";
const RESTART_FIRST = `check the disk, and restart the member; if the error returns, ${REPLACE}`;

const ADVICE: SqliteAdvice = {
  readOnly: { code: "backend_read_only" },
  denied: { code: "backend_unwritable" },
  missing: { code: "backend_missing" },
  inUse: { code: "backend_in_use", advice: "stop that process" },
  notDatabase: { code: "backend_damaged", advice: RESTART_FIRST },
  damaged: { code: "backend_damaged", advice: RESTART_FIRST },
  io: { code: "disk_error" },
};

/** Whether a failure stops the member or only fails one request. */
type Scope = "member" | "request";

const RETRY: Readonly<Record<Scope, string>> = {
  member: " and start again: the missing data is recovered from the log",
  request: " and try again: nothing has changed",
};

/** Wraps an error that the environment caused, and returns any other error unchanged. */
export function wrapSqliteError(path: string, error: unknown, scope: Scope = "member"): unknown {
  const failure = explainSqliteError(error, {
    ...ADVICE,
    diskFull: { code: "disk_full", advice: RETRY[scope] },
  });
  if (failure === undefined) return error;
  return new EnvironmentError(failure.code, `v3 database ${path}: ${failure.problem}`, {
    advice: failure.advice,
    cause: error,
  });
}

/** The error for a valid SQLite file that this version of quorate did not write. */
export function damagedBackendError(path: string, reason: string): EnvironmentError {
  return new EnvironmentError("backend_damaged", `v3 database ${path}: ${reason}`, { advice: REPLACE });
}

/** An error as plain data. An Error object would lose its class and code between threads. */
export interface SqliteFailure extends Problem {
  readonly code: ErrorCode;
}

/** Converts an error to plain data. Rethrows it if it is a bug of ours, which ends the thread. */
export function toSqliteFailure(path: string, error: unknown, scope?: Scope): SqliteFailure {
  const failure = wrapSqliteError(path, error, scope);
  if (!(failure instanceof EnvironmentError)) throw error;
  return { code: failure.code, ...toProblem(failure) };
}

export const fromSqliteFailure = ({ code, problem, advice }: SqliteFailure): EnvironmentError =>
  new EnvironmentError(code, problem, { advice });
