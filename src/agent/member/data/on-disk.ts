/** Explains the failures of the file system. */
import { codeOf, EnvironmentError, isExpected, messageOf } from "#lib/errors.ts";

/** @param action Follows "cannot". @throws EnvironmentError data_dir instead of a system error. */
export function onDisk<T>(action: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw explainDiskError(action, error);
  }
}

/** Returns every error but a system error unchanged. */
export function explainDiskError(action: string, cause: unknown): unknown {
  if (isExpected(cause) || codeOf(cause) === "") return cause;
  return new EnvironmentError("data_dir", `cannot ${action}: ${messageOf(cause)}`, {
    advice: "check the free space and the permissions of --data-dir and --wal-dir",
    cause,
  });
}
