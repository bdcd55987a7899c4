/** Computes the `range_end` for a prefix query of the v3 API. Pure. */

const ZERO = Uint8Array.of(0);

/** Returns the first key after all keys with the prefix, or a zero byte if no such key exists. */
export function getPrefixEnd(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last === -1) return ZERO;
  // `slice` would not copy a Buffer.
  const end = Uint8Array.from(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return end;
}
