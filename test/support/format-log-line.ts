import type { LineFormat, LogFields, LogLevel } from "#lib/log/log-entry.ts";
import { createLogger } from "#lib/log/logger.ts";

/** Logs one message, and returns what `format` makes of it. */
export function formatLogLine(
  format: LineFormat,
  level: LogLevel,
  msg: string,
  fields: LogFields = {},
): string {
  let text = "";
  const logger = createLogger("debug", (line) => (text += line), format);
  logger[level](fields, msg);
  return text;
}
