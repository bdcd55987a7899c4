/** Where the keys end that begin alike, as ranges of the v3 API want it. Pure. */

const ZERO = Uint8Array.of(0);

/** The first key behind all that begin so; a zero byte where there is none. */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last === -1) return ZERO;
  // Not by slice: of a Buffer that is the same memory.
  const end = Uint8Array.from(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return end;
}
