/**
 * Text of protocol buffers, which in Go may hold any bytes and keeps them: a byte that is not UTF-8 becomes the lone half
 * of a surrogate pair, U+DC80 to U+DCFF, and that byte again on the way back (PEP 383). Pure.
 */
import { utf8Decode, utf8Encode } from "./utf8.ts";

const REPLACEMENT = "\ufffd";
/** What stands for a byte that is not UTF-8, from U+DC80 on. */
const ESCAPE = 0xdc00;
const ESCAPED = /(?<![\ud800-\udbff])[\udc80-\udcff]/;
/** Text is built in chunks of this many code units: appending them one by one costs an allocation each. */
const CHUNK_UNITS = 4096;

/** `bytes[start, end)` as text: no two texts are the same whose bytes are not. */
export function textOfRaw(bytes: Uint8Array, start = 0, end: number = bytes.length): string {
  const text = utf8Decode(bytes, start, end);
  if (!text.includes(REPLACEMENT)) return text;
  return decodeReplacing(bytes, start, end, (byte) => ESCAPE + byte);
}

/** Decodes text as Go does: each byte that is not UTF-8 becomes one U+FFFD, where TextDecoder makes one of several bytes. */
export function decodeLikeGo(bytes: Uint8Array): string {
  return decodeReplacing(bytes, 0, bytes.length, () => 0xfffd);
}

/** @param replace Returns the code unit for a byte that is not UTF-8. */
function decodeReplacing(
  bytes: Uint8Array,
  start: number,
  end: number,
  replace: (byte: number) => number,
): string {
  let text = "";
  for (let at = start; at < end; ) {
    const units: number[] = [];
    while (at < end && units.length < CHUNK_UNITS) {
      const first = bytes[at] ?? 0;
      const length = lengthOf(first);
      const code = at + length <= end ? characterAt(bytes, at, length) : undefined;
      if (code === undefined || code <= 0xffff) units.push(code ?? replace(first));
      else units.push(0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
      at += code === undefined ? 1 : length;
    }
    text += String.fromCharCode(...units);
  }
  return text;
}

/** The bytes that `textOfRaw` has read. A half of a surrogate pair that stands for no byte becomes U+FFFD. */
export function rawOfText(text: string): Uint8Array {
  const bytes = utf8Encode(text);
  if (text.search(ESCAPED) === -1) return bytes;
  // Each escape was encoded as the three bytes of U+FFFD. Replace them in place.
  let length = 0;
  for (let at = 0, unit = 0; at < bytes.length; ) {
    const size = lengthOf(bytes[at] ?? 0);
    const code = text.charCodeAt(unit);
    if (code >= ESCAPE + 0x80 && code <= ESCAPE + 0xff) bytes[length++] = code - ESCAPE;
    else for (let next = at; next < at + size; next += 1) bytes[length++] = bytes[next] ?? 0;
    at += size;
    unit += size === 4 ? 2 : 1;
  }
  return bytes.slice(0, length);
}

/** Of the character that begins with this byte, if one does. */
function lengthOf(first: number): number {
  if (first < 0xc0) return 1;
  if (first < 0xe0) return 2;
  return first < 0xf0 ? 3 : 4;
}

/** The least that needs so many bytes: what is less may not be written with them (RFC 3629 §3). */
const LEAST = [0, 0, 0x80, 0x800, 0x10000];

/** By hand: one may be given a million bytes of which none is right. @returns undefined: it is no UTF-8. */
function characterAt(bytes: Uint8Array, at: number, length: number): number | undefined {
  const first = bytes[at] ?? 0;
  if (length === 1) return first < 0x80 ? first : undefined;
  if (first > 0xf7) return undefined;
  let code = first & (0x7f >> length);
  for (let next = at + 1; next < at + length; next += 1) {
    const byte = bytes[next] ?? 0;
    if ((byte & 0xc0) !== 0x80) return undefined;
    code = code * 64 + (byte & 0x3f);
  }
  const isHalf = code >= 0xd800 && code <= 0xdfff;
  return code < (LEAST[length] ?? 0) || code > 0x10ffff || isHalf ? undefined : code;
}
