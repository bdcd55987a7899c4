/**
 * Converts between bytes and strings with one character per byte (U+0000 to U+00FF). Such strings compare like their
 * bytes, and V8 hashes and stores them more cheaply than arrays. Pure.
 */

/** Up to this length, a loop is quicker than the call into `Buffer`. Every request converts a key or two. */
const SHORT_LENGTH = 32;

/** Converts `bytes[from, to)` to a string with one character per byte. */
export function decodeLatin1(bytes: Uint8Array, from = 0, to = bytes.length): string {
  if (to - from > SHORT_LENGTH)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1", from, to);
  const codes: number[] = [];
  for (let at = from; at < to; at += 1) codes.push(bytes[at] ?? 0);
  return String.fromCharCode(...codes);
}

/** Converts a string to one byte per character. A character above U+00FF is cut to its lowest eight bits. */
export function encodeLatin1(text: string): Uint8Array {
  // Without the copy, the result would keep a whole block of Node's pool in memory.
  if (text.length > SHORT_LENGTH) return new Uint8Array(Buffer.from(text, "latin1"));
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}
