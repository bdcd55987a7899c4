/** Converts help texts and flags to Markdown. */
import type { Flag, FlagTable } from "#lib/flags/flags.ts";

/** Matches existing code spans, quoted commands, flags, URLs, and words that Markdown could read as emphasis. */
const CODE =
  /`([^`]+)`|(?<!\w)'([^']+)'(?!\w)|(?<![\w-])--[\w=-]*|https?:\/\/(?:[\w.:/]*\w)?|\w*_(?:[\w.-]*\w)?|\*/g;

export const code = (text: string): string => `\`${text}\``;
export const codeBlock = (text: string): string => `\`\`\`text\n${text}\n\`\`\``;
export const unindent = (text: string): string => text.replaceAll(/^ +/gm, "");

/** Marks the code in plain text. */
export function prose(text: string): string {
  return text.replaceAll(CODE, (whole, span?: string, quoted?: string) => code(span ?? quoted ?? whole));
}

export function toSentence(phrase: string): string {
  return `${prose(phrase.charAt(0).toUpperCase() + phrase.slice(1))}.`;
}

export function table(headings: readonly string[], rows: readonly (readonly string[])[]): string {
  const cells = [headings, ...rows].map((row) => row.map((cell) => cell.replaceAll("|", "\\|")));
  const widths = headings.map((_heading, at) => Math.max(...cells.map((row) => row[at]?.length ?? 0)));
  return cells
    .toSpliced(
      1,
      0,
      widths.map((width) => "-".repeat(width)),
    )
    .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at] ?? 0)).join(" | ")} |`)
    .join("\n");
}

export function flagTable(flags: FlagTable): string {
  return table(["Flag", "Description"], Object.entries(flags).map(toFlagRow));
}

function toFlagRow([name, flag]: [string, Flag<unknown>]): string[] {
  const { short, placeholder, help, shown, fallback, hasNoVariable } = flag;
  const remarks = [
    ...(shown === "" || fallback === false ? [] : [`default ${code(shown)}`]),
    ...(hasNoVariable ? ["no environment variable"] : []),
  ];
  return [
    code(`${short === undefined ? "" : `-${short}, `}--${name} ${placeholder}`.trimEnd()),
    prose(help) + (remarks.length === 0 ? "" : ` (${remarks.join("; ")})`),
  ];
}
