/** Makes text from another machine safe to print on a terminal. Pure. */

/** Controls (C0, DEL, C1), invisible formatting such as bidi overrides, line separators and lone surrogates. */
const UNSAFE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/** Replaces unsafe characters, including line breaks, with JSON's escapes. Compact JSON therefore keeps its value. */
export function toPrintable(text: string): string {
  return text.replaceAll(UNSAFE, (unsafe) =>
    unsafe < " " ? JSON.stringify(unsafe).slice(1, -1) : unsafe.split("").map(escapeUnit).join(""),
  );
}

function escapeUnit(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
