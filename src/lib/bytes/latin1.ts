/**
 * Converts between bytes and strings with one character per byte (U+0000 to U+00FF). Such strings compare like their
 * bytes, and V8 hashes and stores them more cheaply than arrays. Pure.
 */

/** The maximum number of arguments for one call of String.fromCharCode. */
const CHUNK = 4096;

/** Up to this length, calls with a fixed number of arguments are used instead of `apply`. */
const SHORT = 64;

/** `String.fromCharCode`, typed to accept indexed reads. All indexes here are in range. */
const fromCharCodes = String.fromCharCode as (...codes: readonly (number | undefined)[]) => string;

/**
 * Converts `bytes[from, to)` to a string with one character per byte.
 *
 * Short input is converted sixteen bytes at a time, so that it needs few concatenations. V8 keeps a concatenation of 13
 * or more characters as a rope, and has to copy the rope when the string is hashed, which happens to every key.
 */
export function decodeLatin1(bytes: Uint8Array, from = 0, to = bytes.length): string {
  let text = "";
  let at = from;
  if (to - from > SHORT) {
    for (; at < to; at += CHUNK) {
      const some = bytes.subarray(at, Math.min(at + CHUNK, to));
      text += String.fromCharCode.apply(undefined, some as unknown as number[]);
    }
    return text;
  }
  for (; at + 16 <= to; at += 16) text += decodeSixteenBytes(bytes, at);
  for (; at + 4 <= to; at += 4) text += fromCharCodes(bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]);
  for (; at < to; at += 1) text += fromCharCodes(bytes[at]);
  return text;
}

function decodeSixteenBytes(b: Uint8Array, at: number): string {
  return fromCharCodes(
    b[at],
    b[at + 1],
    b[at + 2],
    b[at + 3],
    b[at + 4],
    b[at + 5],
    b[at + 6],
    b[at + 7],
    b[at + 8],
    b[at + 9],
    b[at + 10],
    b[at + 11],
    b[at + 12],
    b[at + 13],
    b[at + 14],
    b[at + 15],
  );
}

/** Converts a string to one byte per character. A character above U+00FF is cut to its lowest eight bits. */
export function encodeLatin1(text: string): Uint8Array {
  const { length } = text;
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}
