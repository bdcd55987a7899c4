/** Interprets the `key` and `range_end` of a request. Pure. Source: etcd `api/etcdserverpb/rpc.proto`. */
import { decodeLatin1 } from "#lib/bytes/latin1.ts";

/** The `range_end` of a range without an upper bound. */
const OPEN_END = "\0";

/** A single key, or all keys from `start` to `end`. */
export interface KeyRange {
  readonly start: string;
  /** The exclusive upper bound, if there is one. */
  readonly end: string | undefined;
  readonly isSingle: boolean;
}

/**
 * Returns the keys that a request selects. Both arguments are latin1 strings. An empty `rangeEnd` selects only `key`,
 * and "\0" selects all keys from `key` on. Any other `rangeEnd` that is not greater than `key` selects nothing.
 */
export function toKeyRange(key: string, rangeEnd: string): KeyRange {
  if (rangeEnd === "") return { start: key, end: `${key}\0`, isSingle: true };
  return { start: key, end: rangeEnd === OPEN_END ? undefined : rangeEnd, isSingle: false };
}

/** Like `toKeyRange`, but takes the bytes of a request. The result has latin1 strings. */
export const decodeKeyRange = (key: Uint8Array, rangeEnd: Uint8Array): KeyRange =>
  toKeyRange(decodeLatin1(key), decodeLatin1(rangeEnd));

const ZERO = Uint8Array.of(0);

/**
 * Computes the `range_end` for a prefix query of the v3 API: the first key after all keys with the prefix, or a zero
 * byte if no such key exists.
 */
export function getPrefixEnd(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  if (last === -1) return ZERO;
  // `slice` would not copy a Buffer.
  const end = Uint8Array.from(prefix.subarray(0, last + 1));
  end[last] = (end[last] ?? 0) + 1;
  return end;
}
