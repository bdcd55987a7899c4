/** What goes wrong with the files of the log, with what to do about it. */
import { codeOf, EnvironmentError, messageOf } from "../../../lib/errors.ts";

/** How a member gets its log back that is in a cluster with others. */
export const REPLACE =
  "restore the data directory from a backup, or remove this member from the cluster and add it again with an empty data directory";

/** Damage in a place where no loss of power explains it: nothing after it can be trusted. */
export function corrupt(
  file: string,
  offset: number,
  what: string,
  options?: ErrorOptions,
): EnvironmentError {
  return new EnvironmentError(
    "wal_corrupt",
    `the log is damaged: ${file} at offset ${offset}: ${what}; ${REPLACE}`,
    options,
  );
}

/** The files do not belong together, or not to the snapshot. */
export function mismatch(directory: string, what: string): EnvironmentError {
  return new EnvironmentError("wal_mismatch", `the log in ${directory} cannot be used: ${what}; ${REPLACE}`);
}

/** Something could not be read or made, before the log was in use. */
export function unusable(directory: string, error: unknown): EnvironmentError {
  if (error instanceof EnvironmentError) return error;
  const text = messageOf(error);
  const advice = isFull(error)
    ? "; the disk is full: free some space there, then start this member again"
    : "";
  return new EnvironmentError("wal_open", `cannot use the log in ${directory}: ${text}${advice}`, {
    cause: error,
  });
}

/** Nothing can be written any more: after a failed write nobody knows what is on the disk. */
export function writeFailed(directory: string, error: unknown): EnvironmentError {
  const text = messageOf(error);
  const advice = isFull(error) ? "the disk is full: free some space there" : "check the disk";
  return new EnvironmentError(
    "wal_write",
    `cannot write the log in ${directory}: ${text}; ${advice}, then start this member again: nothing that was acknowledged is lost`,
    { cause: error },
  );
}

function isFull(error: unknown): boolean {
  return ["ENOSPC", "EDQUOT"].includes(codeOf(error));
}
