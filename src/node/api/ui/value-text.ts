/** Shows values as a preview, as indented JSON or as a hex dump. The work is bounded for a value of any size. Pure. */
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { truncate } from "#lib/truncate.ts";
import { formatKeyText, toPrintableText } from "./key-text.ts";

/** The maximum length of a preview, in characters. */
const PREVIEW_MAX = 80;
/** Longer text is not checked for JSON. Parsing a megabyte of nested arrays would stall all other clients. */
const JSON_LENGTH_MAX = 250_000;
/** A string, an empty container, a punctuation mark, or a number or literal. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|[^\s[\]{},:]+/gs;
const DUMP_ROW_BYTES = 16;

/** Returns the start of a value on one line. Binary data is escaped in the same way as a key. */
export function formatValuePreview(value: Uint8Array): string {
  // A character has up to four bytes, so this cut never splits a character that the preview shows.
  const start = decodeRawText(value.subarray(0, 4 * (PREVIEW_MAX + 1)));
  const shown = encodeRawText(Array.from(start).slice(0, PREVIEW_MAX).join(""));
  const text = toPrintableText(shown)?.replaceAll(/\s+/g, " ") ?? formatKeyText(shown);
  return truncate(shown.length < value.length ? `${text}…` : text, PREVIEW_MAX);
}

/**
 * Indents a JSON object or array. Only white space between tokens changes, whereas `JSON.stringify` would round large
 * numbers, reorder keys and drop duplicates.
 * @param lengthMax The result ends with the token that exceeds this number of characters.
 * @returns undefined for any other text.
 */
export function indentJson(text: string, lengthMax: number): string | undefined {
  if (text.length > JSON_LENGTH_MAX || !/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let result = "";
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(depth)}`;
  for (const [token] of text.matchAll(JSON_TOKEN)) {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") {
      depth--;
      result += newLine();
    }
    result += /^[[{]/.test(token) ? token.replaceAll(/\s/g, "") : token;
    if (token === "{" || token === "[" || token === ",") result += newLine();
    if (token === ":") result += " ";
    if (result.length > lengthMax) break;
  }
  return result;
}

/** Returns rows of an offset, 16 bytes in hex, and those bytes as ASCII. */
export function formatHexDump(bytes: Uint8Array): string {
  const rows: string[] = [];
  for (let at = 0; at < bytes.length; at += DUMP_ROW_BYTES) {
    const row = bytes.subarray(at, at + DUMP_ROW_BYTES);
    const hex = Array.from(row, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const ascii = decodeLatin1(row).replaceAll(/[^ -~]/g, ".");
    rows.push(`${at.toString(16).padStart(4, "0")}  ${hex.padEnd(3 * DUMP_ROW_BYTES)} ${ascii}`);
  }
  return rows.join("\n");
}
