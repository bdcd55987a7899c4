/** Selects the format of one output from `--log-format`. */

import { toPrintable } from "../terminal/printable.ts";
import type { LineFormat, LogEntry } from "./log-entry.ts";
import type { LogFormat } from "./log-format-flag.ts";
import { createPrettyFormat, type PrettyOptions } from "./pretty-line.ts";

export function selectLineFormat(
  format: LogFormat,
  { isTTY = false }: { readonly isTTY?: boolean },
  options: Omit<PrettyOptions, "hasColor"> = {},
): LineFormat {
  if (format === "pretty" || (format === "auto" && isTTY)) {
    const { NO_COLOR = "", TERM } = process.env;
    return createPrettyFormat({ ...options, hasColor: isTTY && NO_COLOR === "" && TERM !== "dumb" });
  }
  if (format === "console") return formatConsoleLine;
  // JSON does not escape C1 controls and bidi characters. Escaping them takes time, so it is only done for a terminal.
  return isTTY ? (entry) => `${toPrintable(formatJsonLine(entry).trimEnd())}\n` : formatJsonLine;
}

/** Uses etcd's order, because patterns such as `grep 'message.*value'` rely on it. pino puts the message last. */
export function formatJsonLine({ level, ts, caller, msg, ...fields }: LogEntry): string {
  return `${JSON.stringify({ level, ts, caller, msg, ...fields })}\n`;
}

/** zap's console format: columns separated by tabs. The text is escaped, so that it cannot forge a line. */
function formatConsoleLine({ level, ts, caller, msg, ...fields }: LogEntry): string {
  const json = toPrintable(JSON.stringify(fields));
  return `${ts}\t${level}\t${caller}\t${toPrintable(msg)}${json === "{}" ? "" : `\t${json}`}\n`;
}
