/**
 * Logs JSON lines with etcd's field names (`level`, `ts`, `caller`, `msg`), so that pipelines and probes written for
 * etcd keep working. Source: etcd `server/embed/config_logging.go`.
 */

import { clockMicroseconds, formatTimestamp } from "./timestamp.ts";
import { truncate } from "./truncate.ts";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The possible minimum levels. With `panic` or `fatal`, only the reason for an exit is logged. */
export const LOG_THRESHOLDS = ["debug", "info", "warn", "error", "panic", "fatal"] as const;
export type LogThreshold = (typeof LOG_THRESHOLDS)[number];

/** Longer text is truncated: many fields quote a client, which may send megabytes. A stack trace fits. */
const FIELD_LENGTH_MAX = 8192;

export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(msg: string, fields?: LogFields): void;
  info(msg: string, fields?: LogFields): void;
  warn(msg: string, fields?: LogFields): void;
  error(msg: string, fields?: LogFields): void;
  /** Logs why the process is about to exit. Exiting is left to `src/cli`. */
  fatal(msg: string, fields?: LogFields): void;
  /** Returns the same log with another `caller` field, which is `folder/file` as in etcd. */
  named(caller: string): Logger;
}

function line(level: LogThreshold, caller: string, msg: string, fields: LogFields | undefined): string {
  const ts = formatTimestamp(clockMicroseconds());
  return `${JSON.stringify({ level, ts, caller, msg, ...fields }, jsonSafe)}\n`;
}

/** Converts errors and bigints to text. JSON.stringify would drop an error's message and throw on a bigint. */
function jsonSafe(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  const shown = value instanceof Error ? value.message : value;
  return typeof shown === "string" ? truncate(shown, FIELD_LENGTH_MAX) : shown;
}

/**
 * @param minimum Pass a function if the level can change at run time.
 * @param write Receives whole lines, including the newline.
 */
export function createLogger(
  minimum: LogThreshold | (() => LogThreshold) = "info",
  write: (line: string) => void = (text) => process.stderr.write(text),
): Logger {
  const threshold = typeof minimum === "function" ? minimum : (): LogThreshold => minimum;
  const named = (caller: string): Logger => {
    const at =
      (level: LogThreshold) =>
      (msg: string, fields?: LogFields): void => {
        if (LOG_THRESHOLDS.indexOf(level) >= LOG_THRESHOLDS.indexOf(threshold()))
          write(line(level, caller, msg, fields));
      };
    return {
      debug: at("debug"),
      info: at("info"),
      warn: at("warn"),
      error: at("error"),
      fatal: at("fatal"),
      named,
    };
  };
  return named("quorate");
}

/** A logger that discards everything. */
export const silentLogger: Logger = createLogger("fatal", () => {});
