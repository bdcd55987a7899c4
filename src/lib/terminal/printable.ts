/** Makes text from another machine safe to print on a terminal. Pure. */
import { toPaddedHex } from "../bytes/padded-hex.ts";

/** Controls (C0, DEL, C1), invisible formatting such as bidi overrides, line separators and lone surrogates. */
const UNSAFE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/** Replaces unsafe characters, including line breaks, with JSON's escapes. Compact JSON therefore keeps its value. */
export function toPrintable(text: string): string {
  return text.replaceAll(UNSAFE, (unsafe) =>
    unsafe < " " ? JSON.stringify(unsafe).slice(1, -1) : unsafe.split("").map(escapeUnit).join(""),
  );
}

/** Returns JSON's `\uXXXX` for one UTF-16 code unit. */
export function escapeUnit(unit: string): string {
  return `\\u${toPaddedHex(unit.charCodeAt(0), 4)}`;
}
