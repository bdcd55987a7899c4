/** Catches the warnings and errors of the node's own code, so that doctor can report them. */

import type { Logger } from "pino";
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
