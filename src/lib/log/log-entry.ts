/** A log entry, with etcd's levels and field names. Source: etcd `server/embed/config_logging.go`. Pure. */

export const LOG_LEVELS = ["debug", "info", "warn", "error"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The possible minimum levels. With `panic` or `fatal`, only the reason for an exit is logged. */
export const LOG_THRESHOLDS = ["debug", "info", "warn", "error", "panic", "fatal"] as const;
export type LogThreshold = (typeof LOG_THRESHOLDS)[number];

/** Longer text is truncated: many fields quote a client, which may send megabytes. A stack trace fits. */
export const FIELD_LENGTH_MAX = 8192;

export type LogFields = Readonly<Record<string, unknown>>;

/** A line that pino has written, parsed again. Its fields are therefore plain JSON. */
export interface LogEntry extends LogFields {
  readonly level: LogThreshold;
  readonly ts: string;
  /** A folder or file in `src`, such as `node/peer`. Set it with `logger.child({ caller })`. */
  readonly caller: string;
  readonly msg: string;
}

/** Formats one log entry. It returns whole lines, each with its newline, or an empty string to hide the entry. */
export type LineFormat = (entry: LogEntry) => string;
