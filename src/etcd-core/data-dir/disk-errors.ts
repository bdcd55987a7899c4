/** Explains the errors of the disk that holds a data directory. */
import { EnvironmentError, getErrorCode, getErrorMessage, isExpectedError } from "#lib/errors.ts";

/**
 * Runs `work`, and turns a system error into EnvironmentError data_dir.
 * @param action The words after "cannot" in the error message.
 */
export function withDiskErrors<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw explainDiskError(action, error);
  }
}

/** Turns a system error into EnvironmentError data_dir, and returns any other error unchanged. */
export function explainDiskError(action: string, cause: unknown): unknown {
  if (isExpectedError(cause) || getErrorCode(cause) === "") return cause;
  return new EnvironmentError("data_dir", `cannot ${action}: ${getErrorMessage(cause)}`, {
    advice: "check the free space and the permissions of --data-dir and --wal-dir",
    cause,
  });
}
