/** What `key` and `range_end` of a request mean. Pure. Source: etcd `api/etcdserverpb/rpc.proto`. */
import { latin1Of } from "../../lib/latin1.ts";

/** Without end, as `range_end` says it. */
const OPEN_END = "\0";

/** One key, or all from `start` to `end`. */
export interface KeyRange {
  readonly start: string;
  /** Exclusive; undefined: no end. */
  readonly end: string | undefined;
  readonly isSingle: boolean;
}

/** `key` and `range_end` as latin1 strings: no end is the one key, "\0" is no end, and one that is not above is nothing. */
export function keyRange(key: string, rangeEnd: string): KeyRange {
  if (rangeEnd === "") return { start: key, end: `${key}\0`, isSingle: true };
  return { start: key, end: rangeEnd === OPEN_END ? undefined : rangeEnd, isSingle: false };
}

export const keyRangeOf = (key: Uint8Array, rangeEnd: Uint8Array): KeyRange =>
  keyRange(latin1Of(key), latin1Of(rangeEnd));

/** Whether no key is in it. */
export const isEmptyRange = ({ start, end }: KeyRange): boolean => end !== undefined && end <= start;
