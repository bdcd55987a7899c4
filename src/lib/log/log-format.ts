/** Selects the format of one output from `--log-format`. */

import { printable } from "../terminal/printable.ts";
import type { LogFormat } from "./log-format-flag.ts";
import { consoleLine, jsonLine, type LineFormat } from "./logger.ts";
import { type PrettyOptions, prettyLine } from "./pretty-line.ts";

export function lineFormat(
  format: LogFormat,
  { isTTY = false }: { readonly isTTY?: boolean },
  options: Omit<PrettyOptions, "hasColor"> = {},
): LineFormat {
  if (format === "pretty" || (format === "auto" && isTTY)) {
    const { NO_COLOR = "", TERM } = process.env;
    return prettyLine({ ...options, hasColor: isTTY && NO_COLOR === "" && TERM !== "dumb" });
  }
  if (format === "console") return consoleLine;
  // JSON does not escape C1 controls and bidi characters. Escaping them takes time, so it is only done for a terminal.
  return isTTY ? (...line) => `${printable(jsonLine(...line).trimEnd())}\n` : jsonLine;
}
