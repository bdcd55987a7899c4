/**
 * Checks that a membership change keeps the quorum before it is proposed (`--strict-reconfig-check`). Each check
 * returns the reason to reject, if any. Pure. Source: etcd `server/etcdserver/server.go` (mayAddMember,
 * mayRemoveMember, mayPromoteMember, isLearnerReady), `util.go`, `api/membership/cluster.go` (IsReadyTo…).
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { getQuorum } from "#lib/quorum.ts";
import type { CheckRejection } from "./rejection.ts";

/** A member is healthy once it has been connected for this long. */
const HEALTHY_MS = 5_000;

/** The fraction of the leader's log that a learner must have before it can be promoted. */
const LEARNER_READY = 0.9;

export interface ClusterHealth {
  readonly self: bigint;
  /** Monotonic milliseconds. */
  readonly nowMs: number;
  readonly members: readonly Member[];
  /** When the peer connected, on the same clock. Undefined while it is disconnected. */
  activeSince(id: bigint): number | undefined;
}

/**
 * Checks that a member can be added. Even a learner is rejected unless the healthy voters would still be a quorum after
 * its promotion.
 */
export function checkAdd(health: ClusterHealth, isLearner: boolean): CheckRejection | undefined {
  const voters = listVoters(health.members);
  const started = voters.filter(isStarted).length;
  const size = voters.length + 1;
  // Growing from one member to two is always allowed, because recovery depends on it.
  const isSecond = started === 1 && size === 2;
  if (!isLearner && !isSecond && started < getQuorum(size)) return "notEnoughStarted";
  // The new member may never start, so the healthy members must form a quorum of the larger cluster.
  return voters.length === 1 || countHealthy(voters, health) >= getQuorum(size) ? undefined : "unhealthy";
}

/** Checks that the remaining members keep a quorum if this one is removed. A learner can always be removed. */
export function checkRemove(health: ClusterHealth, id: bigint): CheckRejection | undefined {
  if (health.members.find((member) => member.id === id)?.isLearner === true) return undefined;
  const voters = listVoters(health.members);
  const others = voters.filter((member) => member.id !== id);
  if (others.filter(isStarted).length < getQuorum(others.length)) return "notEnoughStarted";
  // A disconnected member does not contribute to the current quorum.
  if (id !== health.self && health.activeSince(id) === undefined) return undefined;
  const quorumAfter = getQuorum(voters.length - 1);
  return countHealthy(voters, health) - 1 < quorumAfter ? "unhealthy" : undefined;
}

/**
 * Checks that a learner can be promoted. It runs on the leader, because only the leader knows each member's progress.
 * @param match The learner's match index. Undefined if Raft does not know the learner.
 * @param isStrict `--strict-reconfig-check`. A lagging learner is rejected even without it.
 */
export function checkPromote(
  members: readonly Member[],
  match: number | undefined,
  leaderMatch: number,
  isStrict: boolean,
): CheckRejection | undefined {
  if (match === undefined) return "idNotFound";
  if (match < leaderMatch * LEARNER_READY) return "learnerNotReady";
  const voters = listVoters(members);
  const started = voters.filter(isStarted).length + 1;
  return isStrict && started < getQuorum(voters.length + 1) ? "notEnoughStarted" : undefined;
}

/** Whether too few of these voting members have ever started to form a quorum. */
export function lacksQuorum(voters: readonly Pick<Member, "name">[]): boolean {
  return voters.filter(isStarted).length < getQuorum(voters.length);
}

const listVoters = (members: readonly Member[]): Member[] => members.filter(({ isLearner }) => !isLearner);
/** A member has a name once it has published its attributes. */
const isStarted = ({ name }: Pick<Member, "name">): boolean => name !== "";

function countHealthy(voters: readonly Member[], health: ClusterHealth): number {
  return voters.filter(({ id }) => {
    const since = health.activeSince(id);
    return id === health.self || (since !== undefined && since < health.nowMs - HEALTHY_MS);
  }).length;
}
