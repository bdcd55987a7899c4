/** Converts between binary keys or values and readable text. Unprintable bytes use Go's escapes: `\x00`. Pure. */

import { rawOfText, textOfRaw } from "#lib/bytes/raw-text.ts";
import { quoted, unquoted } from "#lib/go/quote.ts";

/** Escapes backslashes, control characters and invalid UTF-8, so that `parseKeyText` can restore the bytes. */
export function textOfKey(key: Uint8Array): string {
  return quoted(textOfRaw(key)).slice(1, -1).replaceAll('\\"', '"');
}

/** The inverse of `textOfKey`. Text with an invalid escape is taken literally. */
export function keyOfText(text: string): Uint8Array {
  return rawOfText(unquoted(`"${text.replaceAll('"', '\\"')}"`) ?? text);
}

/**
 * Decodes a value as text. Returns undefined if it is not valid UTF-8, or contains control characters other than white
 * space.
 */
export function textOfValue(value: Uint8Array): string | undefined {
  const text = textOfRaw(value);
  return /[\udc80-\udcff](?<![\ud800-\udbff].)|[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
}
