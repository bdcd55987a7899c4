/** Catches the warnings and errors of the node's own code, so that doctor can report them. */

import type { Logger } from "pino";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { createLoggerWithSink } from "#lib/log/logger.ts";
import { type Finding, warning } from "./finding.ts";

/** Returns a logger that passes on warnings and drops all other levels. */
export function createWarningLogger(onWarning: (message: string, fields: LogFields) => void): Logger {
  return createLoggerWithSink("warn", ({ level, ts: _ts, caller: _caller, msg, ...fields }) => {
    if (level === "warn") onWarning(msg, fields);
  });
}

export function toWarningFinding(message: string, { code: _code, ...fields }: LogFields): Finding {
  const details = Object.values(fields).map(String).join(", ");
  return warning(
    "node_warning",
    `the member warns: ${message}${details === "" ? "" : ` (${details})`}`,
    "change or remove that setting",
  );
}

/** Returns the error if bad input or the environment caused it, and rethrows any other error. */
export function requireExpectedError(failure: unknown): RefusedError | EnvironmentError {
  if (failure instanceof RefusedError || failure instanceof EnvironmentError) return failure;
  throw failure;
}
