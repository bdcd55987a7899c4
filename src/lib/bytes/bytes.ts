/** Plain byte arrays. Unlike a `Buffer`, a new one never shares a block of Node's pool, and its `slice` copies. Pure. */

export const EMPTY_BYTES: Uint8Array = new Uint8Array(0);

/** Returns a view of the same bytes, for the pure cores, which expect `slice` to copy. */
export function toPlainBytes({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length);
}

/** Returns the lowest 64 bits of a number as eight bytes, big-endian. */
export function encodeUint64(value: bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, value);
  return bytes;
}

/** Joins the parts into one array. If there is only one part, it is returned without a copy. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const [first] = parts;
  if (first !== undefined && parts.length === 1) return first;
  const bytes = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}
