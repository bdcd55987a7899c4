/** Error codes and advice for failures of the registry file. */
import { explainSqliteError, type SqliteAdvice } from "#lib/files/sqlite-errors.ts";
import { StoreError } from "../store.ts";

const ADVICE: SqliteAdvice = {
  diskFull: ["disk_full", "; no acknowledged data was lost"],
  readOnly: ["registry_read_only", " for the user that runs quorate, or choose another --data-dir"],
  denied: ["registry_unwritable", " for the user that runs quorate, or choose another --data-dir"],
  badPath: ["registry_unwritable", "; choose another --data-dir"],
  missing: ["registry_unwritable", " and cannot be created; choose another --data-dir"],
  inUse: ["registry_in_use", ", probably a second quorate; stop it or choose another --data-dir"],
  notDatabase: [
    "registry_not_a_database",
    "; move it away to start an empty registry, or restore it from a backup",
  ],
  damaged: [
    "registry_corrupt",
    "; stop quorate and restore it from a backup, or recover what is left with `sqlite3 FILE .recover`",
  ],
  io: ["disk_error", ""],
};

/** Wraps an error that the environment caused, and returns any other error unchanged. */
export function toEnvironmentError(error: unknown, path: string): unknown {
  const failure = explainSqliteError(error, ADVICE);
  return failure === undefined ? error : new StoreError(failure.code, path, failure.reason, { cause: error });
}

/** Runs synchronous work on the file at `path`. @throws the result of `toEnvironmentError`. */
export function explained<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw toEnvironmentError(error, path);
  }
}
