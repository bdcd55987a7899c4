/** The 32-bit FNV-1a hash, for in-memory hash tables (http://www.isthe.com/chongo/tech/comp/fnv/). Pure. */

/** The standard initial value. Use a random one if a client could harm others by choosing colliding keys. */
export const FNV_OFFSET_BASIS = 0x811c_9dc5;

/** Mixes one byte into a hash. The result is a signed 32-bit integer, so it can be negative. */
export function fnvStep(hash: number, byte: number): number {
  return Math.imul(hash ^ byte, 0x0100_0193);
}

/** Folds the well-mixed high bits into the low bits, which select a table slot. The result is unsigned. */
export function fnvFinish(hash: number): number {
  return (hash ^ (hash >>> 15)) >>> 0;
}

/** Hashes UTF-16 code units. The result is unsigned. */
export function fnvHashText(text: string, seed: number): number {
  let hash = seed;
  for (let at = 0; at < text.length; at++) hash = fnvStep(hash, text.charCodeAt(at));
  return fnvFinish(hash);
}
