/**
 * Logs JSON lines with etcd's field names (`level`, `ts`, `caller`, `msg`), so that pipelines and probes written for
 * etcd keep working. Source: etcd `server/embed/config_logging.go`.
 */

import { toPrintable } from "../terminal/printable.ts";
import { truncate } from "../truncate.ts";

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The possible minimum levels. With `panic` or `fatal`, only the reason for an exit is logged. */
export const LOG_THRESHOLDS = ["debug", "info", "warn", "error", "panic", "fatal"] as const;
export type LogThreshold = (typeof LOG_THRESHOLDS)[number];

/** Longer text is truncated: many fields quote a client, which may send megabytes. A stack trace fits. */
export const FIELD_LENGTH_MAX = 8192;

export type LogFields = Readonly<Record<string, unknown>>;

export interface Logger {
  debug(msg: string, fields?: LogFields): void;
  info(msg: string, fields?: LogFields): void;
  warn(msg: string, fields?: LogFields): void;
  error(msg: string, fields?: LogFields): void;
  /** Logs why the process is about to exit. Exiting is left to `src/cli`. */
  fatal(msg: string, fields?: LogFields): void;
  /** Returns the same log with another `caller` field, which is a folder or file in `src`, such as `node/peer`. */
  named(caller: string): Logger;
}

/**
 * If the two clocks differ by more than this, the system clock was set. A smaller difference comes from the resolution
 * of `Date.now()`.
 */
const DRIFT_MAX_US = 2000;

let offsetUs = 0;

/**
 * Returns the system time in microseconds since 1970. It combines two clocks, because `Date.now()` is too coarse to
 * order lines and `performance.now()` ignores changes to the system clock.
 */
export function nowMicroseconds(): number {
  const wall = Date.now() * 1000;
  const fine = Math.floor((performance.timeOrigin + performance.now()) * 1000) + offsetUs;
  if (Math.abs(fine - wall) <= DRIFT_MAX_US) return fine;
  offsetUs += wall - fine;
  return wall;
}

/**
 * Formats a time in Go's layout `2006-01-02T15:04:05.000000Z0700`, which is local time with its offset, or `Z` for UTC.
 * Source: etcd `client/pkg/logutil/zap.go` (DefaultZapLoggerConfig).
 * @param offsetMinutes The offset east of UTC. The default is the machine's time zone.
 */
export function formatTimestamp(microseconds: number, offsetMinutes?: number): string {
  const at = new Date(Math.floor(microseconds / 1000));
  const offset = offsetMinutes ?? -at.getTimezoneOffset();
  const local = new Date(at.getTime() + offset * 60_000).toISOString().slice(0, 19);
  const digits = String(microseconds % 1_000_000).padStart(6, "0");
  const hoursAndMinutes = Math.floor(Math.abs(offset) / 60) * 100 + (Math.abs(offset) % 60);
  const zone = `${offset < 0 ? "-" : "+"}${String(hoursAndMinutes).padStart(4, "0")}`;
  return `${local}.${digits}${offset === 0 ? "Z" : zone}`;
}

/**
 * Caches the text before and after the fraction of the last timestamp, because formatting a date costs more than the
 * rest of a line.
 */
let stamp = { second: Number.NaN, head: "", zone: "" };

function formatCurrentTime(): string {
  const microseconds = nowMicroseconds();
  const second = Math.floor(microseconds / 1_000_000);
  if (second !== stamp.second) {
    const [head = "", zone = ""] = formatTimestamp(microseconds).split(/\.\d+/);
    stamp = { second, head, zone };
  }
  return `${stamp.head}.${String(microseconds % 1_000_000).padStart(6, "0")}${stamp.zone}`;
}

/** Formats one log entry. It returns whole lines, each with its newline, or an empty string to hide the entry. */
export type LineFormat = (level: LogThreshold, caller: string, msg: string, fields?: LogFields) => string;

/** zap's console format: columns separated by tabs. The text is escaped, so that it cannot forge a line. */
export const formatConsoleLine: LineFormat = (level, caller, msg, fields = {}) => {
  const text = toPrintable(truncate(msg, FIELD_LENGTH_MAX));
  const json = toPrintable(JSON.stringify(fields, toJsonSafe));
  return `${formatCurrentTime()}\t${level}\t${caller}\t${text}${json === "{}" ? "" : `\t${json}`}\n`;
};

/** Returns one JSON object and a newline. A field may replace `level`, `ts`, `caller` or `msg`. */
export function formatJsonLine(level: LogThreshold, caller: string, msg: string, fields?: LogFields): string {
  const record = { level, ts: formatCurrentTime(), caller, msg, ...fields };
  // Avoid the replacer if possible. It disables V8's fast path, and the service logs a line for every token.
  return `${Object.values(record).every(isPlain) ? JSON.stringify(record) : JSON.stringify(record, toJsonSafe)}\n`;
}

function isPlain(value: unknown): boolean {
  return typeof value !== "object" && toJsonSafe("", value) === value;
}

/** Converts errors and bigints to text. JSON.stringify would drop an error's message and throw on a bigint. */
export function toJsonSafe(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  const shown = value instanceof Error ? value.message : value;
  return typeof shown === "string" ? truncate(shown, FIELD_LENGTH_MAX) : shown;
}

/**
 * Creates a logger that formats each entry with `line` and passes the result to `write`.
 * @param minimum The lowest level to log. Pass a function if the level can change at run time.
 * @param write Receives whole lines, including the newline.
 */
export function createLogger(
  minimum: LogThreshold | (() => LogThreshold) = "info",
  write: (line: string) => void = (text) => process.stderr.write(text),
  line: LineFormat = formatJsonLine,
): Logger {
  return createLoggerWithSink(minimum, (level, caller, msg, fields) =>
    write(line(level, caller, msg, fields)),
  );
}

/**
 * Like `createLogger`, but leaves the formatting to the caller, who may have several outputs with different formats.
 * @param log Receives the entries that reach the minimum level.
 */
export function createLoggerWithSink(
  minimum: LogThreshold | (() => LogThreshold),
  log: (...line: Parameters<LineFormat>) => void,
): Logger {
  const threshold = typeof minimum === "function" ? minimum : (): LogThreshold => minimum;
  const named = (caller: string): Logger => {
    const at =
      (level: LogThreshold) =>
      (msg: string, fields?: LogFields): void => {
        if (LOG_THRESHOLDS.indexOf(level) >= LOG_THRESHOLDS.indexOf(threshold()))
          log(level, caller, msg, fields);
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
  return named("main");
}

/** A logger that discards everything. */
export const silentLogger = createLogger("fatal", () => {});
