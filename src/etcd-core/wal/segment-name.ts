/** Segment names: `%016x-%016x.wal`, with the sequence number and the first index the segment may hold. Pure. */

import { toPaddedHex } from "#lib/bytes/padded-hex.ts";

export interface SegmentName {
  /** Counts the segments of a log from 0, without gaps. */
  readonly sequence: number;
  /** Entries before this index are in earlier segments. */
  readonly index: number;
}

const PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** Returns `SEQUENCE-INDEX.wal`, each with 16 hex digits, as in etcd. */
export function formatSegmentName({ sequence, index }: SegmentName): string {
  return `${toPaddedHex(sequence)}-${toPaddedHex(index)}.wal`;
}

/** Returns undefined for other files, such as `0.tmp` and `*.broken`. */
export function parseSegmentName(name: string): SegmentName | undefined {
  const found = PATTERN.exec(name);
  if (found === null) return undefined;
  const sequence = Number.parseInt(found[1] ?? "", 16);
  const index = Number.parseInt(found[2] ?? "", 16);
  return Number.isSafeInteger(sequence) && Number.isSafeInteger(index) ? { sequence, index } : undefined;
}

/**
 * Drops the segments before the one that may hold the entry at `index`. Returns undefined if that segment is missing.
 */
export function sliceSegments(
  names: readonly SegmentName[],
  index: number,
): readonly SegmentName[] | undefined {
  const first = names.findLastIndex((name) => name.index <= index);
  return first === -1 ? undefined : names.slice(first);
}
