/**
 * Quorum arithmetic: what a majority of voters agrees on, and what both majorities of a joint configuration agree on
 * (Raft §5.2, §5.4.2; thesis §4.3). A voter can be any value, such as an id or the leader's record of that member.
 * Pure.
 *
 * These functions run for every acknowledgement, so they do not allocate. Voters are few (etcd advises seven at most),
 * which makes counting the support for each index cheaper than sorting a copy.
 */
import { getQuorum } from "#lib/quorum.ts";

/** An election is `pending` while the missing votes could still win it. */
export type VoteResult = "pending" | "lost" | "won";

/**
 * Returns the largest index that a majority of `voters` has acknowledged, or 0 if there is none.
 * @param acked Returns the index that a voter has acknowledged, or undefined if it has not responded.
 * @returns Infinity if there are no voters, so that the absent half of a joint configuration has no effect.
 */
export function majorityCommitted<T>(voters: readonly T[], acked: (voter: T) => number | undefined): number {
  if (voters.length === 0) return Infinity;
  const needed = getQuorum(voters.length);
  let committed = 0;
  for (const candidate of voters) {
    const index = acked(candidate) ?? 0;
    if (index <= committed) continue;
    let support = 0;
    for (const voter of voters) if ((acked(voter) ?? 0) >= index) support++;
    if (support >= needed) committed = index;
  }
  return committed;
}

/** The largest index committed in both halves of a joint configuration (thesis §4.3). */
export function jointCommitted<T>(
  incoming: readonly T[],
  outgoing: readonly T[],
  acked: (voter: T) => number | undefined,
): number {
  return Math.min(majorityCommitted(incoming, acked), majorityCommitted(outgoing, acked));
}

/**
 * Tallies an election.
 * @param vote Whether a voter granted its vote. Undefined if it has not responded.
 * @returns `won` if there are no voters, so that the absent half of a joint configuration has no effect.
 */
export function majorityVote<T>(voters: readonly T[], vote: (voter: T) => boolean | undefined): VoteResult {
  if (voters.length === 0) return "won";
  const needed = getQuorum(voters.length);
  let granted = 0;
  let missing = 0;
  for (const voter of voters) {
    const hasGranted = vote(voter);
    if (hasGranted === undefined) missing++;
    else if (hasGranted) granted++;
  }
  if (granted >= needed) return "won";
  return granted + missing >= needed ? "pending" : "lost";
}

/** Tallies an election in a joint configuration. Both halves must be won. */
export function jointVote<T>(
  incoming: readonly T[],
  outgoing: readonly T[],
  vote: (voter: T) => boolean | undefined,
): VoteResult {
  const first = majorityVote(incoming, vote);
  const second = majorityVote(outgoing, vote);
  if (first === second) return first;
  return first === "lost" || second === "lost" ? "lost" : "pending";
}
