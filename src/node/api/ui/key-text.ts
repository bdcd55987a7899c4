/** Converts between binary keys or values and readable text. Unprintable bytes use Go's escapes: `\x00`. Pure. */

import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { goQuote, goUnquote } from "#lib/go/quote.ts";

/** Escapes backslashes, control characters and invalid UTF-8, so that `parseKeyText` can restore the bytes. */
export function formatKeyText(key: Uint8Array): string {
  return goQuote(decodeRawText(key)).slice(1, -1).replaceAll('\\"', '"');
}

/** The inverse of `formatKeyText`. Text with an invalid escape is taken literally. */
export function parseKeyText(text: string): Uint8Array {
  return encodeRawText(goUnquote(`"${text.replaceAll('"', '\\"')}"`) ?? text);
}

/** Returns a key as people read and type it. Only a key with unprintable bytes keeps its escapes. */
export function displayKey(text: string): string {
  return text.replaceAll("\\\\", "").includes("\\") ? text : text.replaceAll("\\\\", "\\");
}

/**
 * Converts a typed key to its text form. A backslash is only a backslash.
 * @param offered The key that the field was filled with. If it has unprintable bytes, their escapes stay escapes.
 */
export function readTypedKey(typed: string, offered: string): string {
  const shown = displayKey(offered);
  if (!typed.startsWith(shown)) return formatKeyText(encodeRawText(typed));
  return offered + formatKeyText(encodeRawText(typed.slice(shown.length)));
}

/** Returns a key up to and including its last slash. */
export function getParentFolder(key: string): string {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/**
 * Decodes a value as text. Returns undefined if it is not valid UTF-8, or contains control characters other than white
 * space.
 */
export function toPrintableText(value: Uint8Array): string | undefined {
  const text = decodeRawText(value);
  return /[\udc80-\udcff](?<![\ud800-\udbff].)|[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
}
