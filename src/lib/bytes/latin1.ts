/**
 * Converts between bytes and strings with one character per byte (U+0000 to U+00FF). Such strings compare like their
 * bytes, and V8 hashes and stores them more cheaply than arrays. Pure.
 */

/** Converts `bytes[from, to)` to a string with one character per byte. */
export function decodeLatin1(bytes: Uint8Array, from = 0, to = bytes.length): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1", from, to);
}

/** Converts a string to one byte per character. A character above U+00FF is cut to its lowest eight bits. */
export function encodeLatin1(text: string): Uint8Array {
  // Without the copy, a short key would keep a whole block of Node's pool in memory.
  return new Uint8Array(Buffer.from(text, "latin1"));
}
