/** A position in a member's Raft log. Pure. */

export interface LogPosition {
  readonly term: number;
  readonly index: number;
}

export const EMPTY_LOG: LogPosition = { term: 0, index: 0 };

/** Positive if a log that ends at `a` is more up to date than one that ends at `b` (Raft paper §5.4.1). */
export function comparePositions(a: LogPosition, b: LogPosition): number {
  return a.term - b.term || a.index - b.index;
}
