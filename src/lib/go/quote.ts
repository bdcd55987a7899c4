/** Quotes and unquotes text like Go's `%q` (`strconv.Quote`). Pure. */

import { toPaddedHex } from "../bytes/padded-hex.ts";
import { decodeRawText, encodeRawText } from "../bytes/raw-text.ts";

const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "\u0007": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
};
const PLAIN = /^[ !#-[\]-~]*$/;
/** Letters, marks, numbers, punctuation, symbols and the ASCII space (Go `strconv.IsPrint`). */
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

/**
 * Returns the text as a Go string literal in double quotes.
 * @param text Holds invalid UTF-8 bytes as U+DC80 to U+DCFF (see `raw-text.ts`).
 */
export function goQuote(text: string): string {
  if (PLAIN.test(text)) return `"${text}"`;
  let out = "";
  for (const character of text) {
    const code = character.codePointAt(0) ?? 0;
    const short = SHORT[character];
    if (short !== undefined) out += short;
    else if (code >= 0xdc80 && code <= 0xdcff) out += `\\x${toPaddedHex(code - 0xdc00, 2)}`;
    else if (PRINTABLE.test(character)) out += character;
    else if (code < 0x20 || code === 0x7f) out += `\\x${toPaddedHex(code, 2)}`;
    else out += code > 0xffff ? `\\U${toPaddedHex(code, 8)}` : `\\u${toPaddedHex(code, 4)}`;
  }
  return `"${out}"`;
}

const LONG = new Map(Object.entries(SHORT).map(([character, escape]) => [escape, character]));
const ESCAPES = /\\(?:x([\da-fA-F]{2})|([0-3][0-7]{2})|u([\da-fA-F]{4})|U([\da-fA-F]{8})|[abfnrtv"\\])/g;
const QUOTED =
  /^"(?:[^"\\\n]|\\(?:x[\da-fA-F]{2}|[0-3][0-7]{2}|u[\da-fA-F]{4}|U[\da-fA-F]{8}|[abfnrtv"\\]))*"$/;

/** Parses a Go string literal in double quotes or backquotes. Returns undefined if it is invalid. */
export function goUnquote(text: string): string | undefined {
  if (/^`[^`]*`$/.test(text)) return text.slice(1, -1);
  if (!QUOTED.test(text)) return undefined;
  const escaped = text.slice(1, -1).replaceAll(ESCAPES, (escape, byte, octal, short, long) => {
    const hexadecimal = (short ?? long) as string | undefined;
    if (hexadecimal !== undefined)
      return String.fromCodePoint(Math.min(0x10ffff, Number.parseInt(hexadecimal, 16)));
    if (byte === undefined && octal === undefined) return LONG.get(escape) ?? escape;
    const code =
      byte === undefined ? Number.parseInt(octal as string, 8) : Number.parseInt(byte as string, 16);
    return String.fromCharCode(code < 0x80 ? code : 0xdc00 + code);
  });
  // Separately escaped bytes may combine into one character.
  return decodeRawText(encodeRawText(escaped));
}
