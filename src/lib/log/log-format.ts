/** Selects the format of one output from `--log-format`. */

import { toPrintable } from "../terminal/printable.ts";
import type { LineFormat } from "./log-entry.ts";
import type { LogFormat } from "./log-format-flag.ts";
import { formatConsoleLine, formatJsonLine } from "./logger.ts";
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
  return isTTY ? (...line) => `${toPrintable(formatJsonLine(...line).trimEnd())}\n` : formatJsonLine;
}
