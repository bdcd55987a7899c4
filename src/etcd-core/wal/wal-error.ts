/** WAL errors, each with advice for the operator. */
import { EnvironmentError, getErrorCode, getErrorMessage } from "#lib/errors.ts";

/** The advice for a member that has lost its log. */
const REPLACE =
  "remove this member from the cluster and add it again with an empty data directory; only if the cluster has lost its quorum, restore a backup";

/** The error for damage that a power failure cannot explain. Nothing after the damage can be trusted. */
export function walCorruptError(
  file: string,
  offset: number,
  what: string,
  options?: ErrorOptions,
): EnvironmentError {
  return new EnvironmentError("wal_corrupt", `the log is damaged: ${file} at offset ${offset}: ${what}`, {
    ...options,
    advice: REPLACE,
  });
}

/** The error for segments that do not match each other or the snapshot. */
export function walMismatchError(directory: string, what: string): EnvironmentError {
  return new EnvironmentError("wal_mismatch", `the log in ${directory} cannot be used: ${what}`, {
    advice: `check --data-dir and --wal-dir first; ${REPLACE}`,
  });
}

/** The error for a failure to open or create the log. */
export function walOpenError(directory: string, error: unknown): EnvironmentError {
  if (error instanceof EnvironmentError) return error;
  const text = getErrorMessage(error);
  const advice = isFull(error)
    ? "the disk is full: free some space there, then start this member again"
    : undefined;
  return new EnvironmentError("wal_open", `cannot use the log in ${directory}: ${text}`, {
    advice,
    cause: error,
  });
}

/** The error for a failed write. It is fatal, because the state of the disk is unknown. */
export function walWriteError(directory: string, error: unknown): EnvironmentError {
  const text = getErrorMessage(error);
  const advice = isFull(error) ? "the disk is full: free some space there" : "check the disk";
  return new EnvironmentError("wal_write", `cannot write the log in ${directory}: ${text}`, {
    advice: `${advice}, then start this member again: no acknowledged data was lost`,
    cause: error,
  });
}

function isFull(error: unknown): boolean {
  return ["ENOSPC", "EDQUOT"].includes(getErrorCode(error));
}
