import type { ConfState } from "#raft/conf.ts";

/** Compares two configurations, ignoring the order of their lists. Source: raftpb `ConfState.Equivalent`. */
export function isEquivalent(a: ConfState, b: ConfState): boolean {
  return (
    a.autoLeave === b.autoLeave &&
    haveSameIds(a.voters, b.voters) &&
    haveSameIds(a.votersOutgoing, b.votersOutgoing) &&
    haveSameIds(a.learners, b.learners) &&
    haveSameIds(a.learnersNext, b.learnersNext)
  );
}

function haveSameIds(a: readonly bigint[], b: readonly bigint[]): boolean {
  if (a.length !== b.length) return false;
  const sorted = b.toSorted(ascending);
  return a.toSorted(ascending).every((id, i) => id === sorted[i]);
}

const ascending = (a: bigint, b: bigint): number => Number(a - b);
