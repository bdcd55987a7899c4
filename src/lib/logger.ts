/**
 * The one logger: JSON lines on standard error with etcd's field names (`level`, `ts`, `caller`, `msg`), so that
 * log pipelines and probes written for etcd read quorate's too. Source: etcd `server/embed/config_logging.go`.
 */

import { clockMicroseconds, formatTimestamp } from "./timestamp.ts";
import { truncate } from "./truncate.ts";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The least level that is written. From `panic` on, nothing but the line that says why the process ends. */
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
  /** Why the process ends now. Only writes: ending is for whoever started it all (`src/cli`). */
  fatal(msg: string, fields?: LogFields): void;
  /** The same log under another `caller`: the `folder/file` that speaks, as etcd's lines name theirs. */
  named(caller: string): Logger;
}

function line(level: LogThreshold, caller: string, msg: string, fields: LogFields | undefined): string {
  const ts = formatTimestamp(clockMicroseconds());
  return `${JSON.stringify({ level, ts, caller, msg, ...fields }, jsonSafe)}\n`;
}

/** Errors become their message and bigints their digits: JSON.stringify alone would lose the one and throw on the other. */
function jsonSafe(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  const shown = value instanceof Error ? value.message : value;
  return typeof shown === "string" ? truncate(shown, FIELD_LENGTH_MAX) : shown;
}

/**
 * @param minimum A function where it can change while the process runs.
 * @param write Takes whole lines, each with its newline.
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

/** A log that keeps nothing, for tests. */
export const silentLogger: Logger = createLogger("fatal", () => {});
