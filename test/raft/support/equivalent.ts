import type { ConfState } from "#raft/conf.ts";

/** Compares two configurations, ignoring the order of their lists. Source: raftpb `ConfState.Equivalent`. */
export function equivalent(a: ConfState, b: ConfState): boolean {
  return (
    a.autoLeave === b.autoLeave &&
    sameIds(a.voters, b.voters) &&
    sameIds(a.votersOutgoing, b.votersOutgoing) &&
    sameIds(a.learners, b.learners) &&
    sameIds(a.learnersNext, b.learnersNext)
  );
}

function sameIds(a: readonly bigint[], b: readonly bigint[]): boolean {
  if (a.length !== b.length) return false;
  const sorted = b.toSorted(ascending);
  return a.toSorted(ascending).every((id, i) => id === sorted[i]);
}

const ascending = (a: bigint, b: bigint): number => Number(a - b);
