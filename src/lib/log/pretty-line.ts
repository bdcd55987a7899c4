/** Formats log lines for a person: `09:41:07 WARN a sentence: the error key=value`. */
import { styleText } from "node:util";
import { toPrintable } from "../terminal/printable.ts";
import { truncate } from "../truncate.ts";
import { FIELD_LENGTH_MAX, type LineFormat, type LogFields, type LogThreshold } from "./log-entry.ts";

/** A line as a person reads it. `error` follows the text after a colon. `hint` and `stacktrace` go below it. */
export interface Phrase {
  readonly text: string;
  readonly fields?: LogFields;
  /** Replaces the line's own level. */
  readonly level?: LogThreshold;
  /** Prints the lines of the text without a time or indentation. Such text must not come from a client. */
  readonly isBanner?: true;
}

/**
 * Rewords a log line for people, in cases where the JSON message has to stay as it is because programs read it.
 * @returns the new wording, "hidden" for a detail that is only shown at the level `debug`, or undefined to keep the
 * line as it is.
 */
export type Wording = (
  msg: string,
  fields: LogFields,
  source: { readonly level: LogThreshold; readonly caller: string },
) => Phrase | "hidden" | undefined;

export interface PrettyOptions {
  readonly hasColor: boolean;
  readonly wording?: Wording | undefined;
  /** While this is true, every line appears with its original message and all of its fields. */
  readonly isDebug?: () => boolean;
}

type Color = "dim" | "yellow" | "red";

const COLORS = { debug: "dim", warn: "yellow", error: "red", panic: "red", fatal: "red" } as const;
/** Continuation lines are indented, so that a line break in an error cannot forge a log entry. */
const INDENT = " ".repeat("00:00:00 ".length + 2);
/**
 * An identical warning, such as from a retry loop, is only shown this often, unless a line of another level came in
 * between.
 */
const REPEAT_MS = 30_000;
/** All warnings are forgotten when this many are remembered. */
const WARNINGS_MAX = 64;

/**
 * Creates the format for people. It remembers recent warnings in order to hide repeats, so each output needs its own
 * instance.
 */
export function createPrettyFormat({ hasColor, wording, isDebug = () => false }: PrettyOptions): LineFormat {
  const paint = (color: Color, text: string): string =>
    hasColor ? styleText(color, text, { validateStream: false }) : text;
  const warnedAt = new Map<string, number>();
  const isRepeated = (level: LogThreshold, line: string): boolean => {
    const now = performance.now();
    if (level === "warn" && now - (warnedAt.get(line) ?? -REPEAT_MS) < REPEAT_MS) return true;
    if (level !== "warn" || warnedAt.size === WARNINGS_MAX) warnedAt.clear();
    if (level === "warn") warnedAt.set(line, now);
    return false;
  };
  return ({ level: ownLevel, ts: _ts, caller, msg, ...fields }) => {
    const worded = wording?.(msg, fields, { level: ownLevel, caller });
    if (worded !== "hidden" && worded?.isBanner) return `${toPrintableLines(worded.text).join("\n")}\n`;
    const phrase: Phrase | "hidden" = worded === undefined || isDebug() ? { text: msg, fields } : worded;
    if (phrase === "hidden") return "";
    const { level = ownLevel, text, fields: { error, hint, stacktrace, ...rest } = {} } = phrase;
    const [reason, ...more] = toPrintableLines(error);
    const words = [
      ...(level === "info" ? [] : [paint(COLORS[level], level.toUpperCase())]),
      toPrintable(truncate(text, FIELD_LENGTH_MAX)) + (reason === undefined ? "" : `: ${reason}`),
      ...Object.entries(rest).flatMap(([key, value]) => {
        const shown = formatFieldValue(value);
        return shown === "" ? [] : [paint("dim", `${toPrintable(key)}=`) + toPrintable(quoteIfNeeded(shown))];
      }),
    ];
    const line = [words.join(" "), ...more, ...toPrintableLines(hint), ...toPrintableLines(stacktrace)].join(
      `\n${INDENT}`,
    );
    if (!isDebug() && isRepeated(level, line)) return "";
    return `${paint("dim", new Date().toTimeString().slice(0, 8))} ${line}\n`;
  };
}

/** Formats a field's value. A list is joined with commas, and an absent value becomes an empty string. */
export function formatFieldValue(value: unknown): string {
  if (Array.isArray(value)) return truncate(value.map(formatFieldValue).join(","), FIELD_LENGTH_MAX);
  return typeof value === "string" ? value : (JSON.stringify(value) ?? "");
}

/** Quotes a value that could be mistaken for several words or fields. */
export function quoteIfNeeded(text: string): string {
  return /[\s"\\]/.test(text) ? JSON.stringify(text) : text;
}

function toPrintableLines(value: unknown): string[] {
  const text = formatFieldValue(value);
  return text === "" ? [] : text.split("\n").map(toPrintable);
}
