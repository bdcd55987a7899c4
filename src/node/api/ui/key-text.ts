/**
 * Keys and values, which are any bytes, as text that people read, type and find in an address. What is no text is written as
 * in Go: `\x00`. Pure.
 */
import { quoted, unquoted } from "../../../lib/go-quote.ts";
import { rawOfText, textOfRaw } from "../../../lib/raw-text.ts";

export function textOfKey(key: Uint8Array): string {
  return quoted(textOfRaw(key)).slice(1, -1).replaceAll('\\"', '"');
}

/** What `textOfKey` has made, or somebody typed: a backslash that begins nothing is itself. */
export function keyOfText(text: string): Uint8Array {
  return rawOfText(unquoted(`"${text.replaceAll('"', '\\"')}"`) ?? text);
}

/** @returns undefined for what is no text: not UTF-8, or with characters that have no shape. */
export function textOfValue(value: Uint8Array): string | undefined {
  const text = textOfRaw(value);
  return /[\udc80-\udcff](?<![\ud800-\udbff].)|[^\P{Cc}\t\n\r]/u.test(text) ? undefined : text;
}
