/** Configures pino to log with etcd's field names, so that pipelines and probes written for etcd keep working. */
import { type Logger, type LoggerOptions, pino } from "pino";
import { truncate } from "../truncate.ts";
import { FIELD_LENGTH_MAX, type LineFormat, type LogEntry, type LogThreshold } from "./log-entry.ts";
import { formatJsonLine } from "./log-format.ts";
import { formatTimestamp, nowMicroseconds } from "./timestamp.ts";

/** Deeper objects are left out, so that an object that contains itself can be logged. */
const FIELD_DEPTH_MAX = 5;

const OPTIONS: LoggerOptions = {
  base: { caller: "main", msg: "" },
  timestamp: () => `,"ts":"${formatTimestamp(nowMicroseconds())}"`,
  formatters: { level: (level) => ({ level }), log: (fields) => toPlainFields(fields, 0) },
  serializers: { msg: (msg) => toPlainValue(msg, 0) },
};

/**
 * Creates a logger that formats each entry and passes the result to `write`.
 * @param write Receives whole lines, including the newline.
 */
export function createLogger(
  minimum: LogThreshold = "info",
  write: (line: string) => void = (text) => process.stderr.write(text),
  format: LineFormat = formatJsonLine,
): Logger {
  return createLoggerWithSink(minimum, (entry) => write(format(entry)));
}

/** Like `createLogger`, but leaves the formatting to the caller, who may have several outputs with different formats. */
export function createLoggerWithSink(minimum: LogThreshold, receive: (entry: LogEntry) => void): Logger {
  // pino writes `caller` once for each parent of a child logger. Parsing keeps only the last one.
  const destination = { write: (line: string) => receive(JSON.parse(line) as LogEntry) };
  return pino({ ...OPTIONS, level: minimum === "panic" ? "fatal" : minimum }, destination);
}

/** A logger that discards everything. Without a destination, pino would open standard output. */
export const silentLogger: Logger = pino({ enabled: false }, { write: () => {} });

function toPlainFields(fields: object, depth: number): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, toPlainValue(value, depth)]));
}

/** Logs an error as its message and bytes as base64, like etcd. A bigint becomes text, because JSON readers would round it. */
function toPlainValue(value: unknown, depth: number): unknown {
  if (typeof value === "string") return truncate(value, FIELD_LENGTH_MAX);
  if (typeof value === "bigint") return value.toString();
  if (value instanceof Error) return toPlainValue(value.message, depth);
  if (value instanceof Uint8Array)
    return toPlainValue(Buffer.from(value.subarray(0, FIELD_LENGTH_MAX)).toString("base64"), depth);
  if (typeof value !== "object" || value === null || "toJSON" in value) return value;
  if (depth === FIELD_DEPTH_MAX) return "...";
  if (Array.isArray(value)) return value.map((item) => toPlainValue(item, depth + 1));
  return toPlainFields(value, depth + 1);
}
