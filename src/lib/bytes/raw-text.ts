/**
 * Converts Go strings, which may hold any bytes, without loss. An invalid UTF-8 byte is decoded as a lone surrogate,
 * U+DC80 to U+DCFF, and encoded back to the same byte (PEP 383). Pure.
 */
import { utf8Decode, utf8Encode } from "./utf8.ts";

const REPLACEMENT = "\ufffd";
/** An invalid byte is escaped as this code unit plus its value. */
const ESCAPE = 0xdc00;
const ESCAPED = /(?<![\ud800-\udbff])[\udc80-\udcff]/;
/** Text is built in chunks of this many code units: appending them one by one costs an allocation each. */
const CHUNK_UNITS = 4096;

/** Decodes `bytes[start, end)`. Different bytes always yield different strings. */
export function decodeRawText(bytes: Uint8Array, start = 0, end = bytes.length): string {
  const text = utf8Decode(bytes, start, end);
  if (!text.includes(REPLACEMENT)) return text;
  return decodeReplacing(bytes, start, end, (byte) => ESCAPE + byte);
}

/**
 * Decodes text as Go does: each invalid byte becomes its own U+FFFD. TextDecoder may replace several invalid bytes with
 * a single U+FFFD.
 */
export function decodeLikeGo(bytes: Uint8Array): string {
  return decodeReplacing(bytes, 0, bytes.length, () => 0xfffd);
}

/**
 * Decodes `bytes[start, end)` as UTF-8, and replaces each invalid byte.
 * @param replace Returns the code unit that stands in for an invalid byte.
 */
function decodeReplacing(
  bytes: Uint8Array,
  start: number,
  end: number,
  replace: (byte: number) => number,
): string {
  let text = "";
  for (let at = start; at < end;) {
    const units: number[] = [];
    while (at < end && units.length < CHUNK_UNITS) {
      const first = bytes[at] ?? 0;
      const length = getSequenceLength(first);
      const code = at + length <= end ? decodeCodePoint(bytes, at, length) : undefined;
      if (code === undefined || code <= 0xffff) units.push(code ?? replace(first));
      else units.push(0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
      at += code === undefined ? 1 : length;
    }
    text += String.fromCharCode(...units);
  }
  return text;
}

/** The inverse of `decodeRawText`. A lone surrogate that is not an escape becomes U+FFFD. */
export function encodeRawText(text: string): Uint8Array {
  const bytes = utf8Encode(text);
  if (text.search(ESCAPED) === -1) return bytes;
  // Each escape was encoded as the three bytes of U+FFFD. Replace them in place.
  let length = 0;
  for (let at = 0, unit = 0; at < bytes.length;) {
    const size = getSequenceLength(bytes[at] ?? 0);
    const code = text.charCodeAt(unit);
    if (code >= ESCAPE + 0x80 && code <= ESCAPE + 0xff) bytes[length++] = code - ESCAPE;
    else for (let next = at; next < at + size; next += 1) bytes[length++] = bytes[next] ?? 0;
    at += size;
    unit += size === 4 ? 2 : 1;
  }
  return bytes.slice(0, length);
}

/** Returns the length of the UTF-8 sequence that starts with this byte, assuming that it is valid. */
function getSequenceLength(first: number): number {
  if (first < 0xc0) return 1;
  if (first < 0xe0) return 2;
  return first < 0xf0 ? 3 : 4;
}

/** The smallest code point for each sequence length. Overlong encodings are invalid (RFC 3629 §3). */
const CODE_POINT_MIN = [0, 0, 0x80, 0x800, 0x10000];

/**
 * Decodes one UTF-8 sequence, or returns undefined if it is invalid. Calling TextDecoder for each sequence would be too
 * slow, because a client may send a million invalid bytes.
 */
function decodeCodePoint(bytes: Uint8Array, at: number, length: number): number | undefined {
  const first = bytes[at] ?? 0;
  if (length === 1) return first < 0x80 ? first : undefined;
  if (first > 0xf7) return undefined;
  let code = first & (0x7f >> length);
  for (let next = at + 1; next < at + length; next += 1) {
    const byte = bytes[next] ?? 0;
    if ((byte & 0xc0) !== 0x80) return undefined;
    code = code * 64 + (byte & 0x3f);
  }
  const isSurrogate = code >= 0xd800 && code <= 0xdfff;
  return code < (CODE_POINT_MIN[length] ?? 0) || code > 0x10ffff || isSurrogate ? undefined : code;
}
