/** Error codes and advice for failures of the registry file. */
import { explainSqliteError, type SqliteAdvice } from "#lib/files/sqlite-errors.ts";
import { StoreError } from "../store.ts";

const ADVICE: SqliteAdvice = {
  diskFull: { code: "disk_full", advice: "; no acknowledged data was lost" },
  readOnly: {
    code: "registry_read_only",
    advice: " for the user that runs quorate, or choose another --data-dir",
  },
  denied: {
    code: "registry_unwritable",
    advice: " for the user that runs quorate, or choose another --data-dir",
  },
  badPath: { code: "registry_unwritable", advice: "choose another --data-dir" },
  missing: {
    code: "registry_unwritable",
    detail: " and cannot be created",
    advice: "choose another --data-dir",
  },
  inUse: {
    code: "registry_in_use",
    detail: ", probably a second quorate",
    advice: "stop it or choose another --data-dir",
  },
  notDatabase: {
    code: "registry_not_a_database",
    advice: "move it away to start an empty registry, or restore it from a backup",
  },
  damaged: {
    code: "registry_corrupt",
    advice: "stop quorate and restore it from a backup, or recover what is left with `sqlite3 FILE .recover`",
  },
  io: { code: "disk_error" },
};

/** Wraps an error that the environment caused, and returns any other error unchanged. */
export function toEnvironmentError(error: unknown, path: string): unknown {
  const failure = explainSqliteError(error, ADVICE);
  return failure === undefined
    ? error
    : new StoreError(failure.code, path, failure.problem, { advice: failure.advice, cause: error });
}

/** Runs synchronous work on the file at `path`. @throws the result of `toEnvironmentError`. */
export function withRegistryErrors<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw toEnvironmentError(error, path);
  }
}
