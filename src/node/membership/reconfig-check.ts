/**
 * What the member that is asked for a change looks at before it proposes it (`--strict-reconfig-check`): a change must
 * not cost the cluster its quorum. Pure. Source: etcd `server/etcdserver/server.go` (mayAddMember, mayRemoveMember,
 * mayPromoteMember, isLearnerReady), `util.go`, `api/membership/cluster.go` (IsReadyTo…).
 */
import type { Member } from "./member.ts";
import type { CheckRefusal } from "./refusal.ts";

/** A member counts as healthy that has been connected for longer. */
const HEALTHY_MS = 5_000;

/** The part of the leader's log that a learner must have before it may vote. */
const LEARNER_READY = 0.9;

export interface ClusterHealth {
  readonly self: bigint;
  /** Milliseconds of a clock that never goes back. */
  readonly nowMs: number;
  readonly members: readonly Member[];
  /** Of the same clock: since when a connection to the member works; undefined: none does. */
  activeSince(id: bigint): number | undefined;
}

/** Undefined: a member may be added. */
export function checkAdd(health: ClusterHealth, isLearner: boolean): CheckRefusal | undefined {
  const voters = votersOf(health.members);
  const started = voters.filter(isStarted).length;
  const size = voters.length + 1;
  // From one to two members: how a cluster is restored that has lost all others.
  const isSecond = started === 1 && size === 2;
  if (!isLearner && !isSecond && started < quorumOf(size)) return "notEnoughStarted";
  // The new one may never come: those that are there must be a quorum with it, too.
  return voters.length === 1 || healthyCount(voters, health) >= quorumOf(size) ? undefined : "unhealthy";
}

/** Undefined: the member may be removed. */
export function checkRemove(health: ClusterHealth, id: bigint): CheckRefusal | undefined {
  if (health.members.find((member) => member.id === id)?.isLearner === true) return undefined;
  const voters = votersOf(health.members);
  const others = voters.filter((member) => member.id !== id);
  if (others.filter(isStarted).length < quorumOf(others.length)) return "notEnoughStarted";
  // One that is down is no part of the quorum that works.
  if (id !== health.self && health.activeSince(id) === undefined) return undefined;
  const quorumAfter = 1 + Math.trunc((voters.length - 1) / 2);
  return healthyCount(voters, health) - 1 < quorumAfter ? "unhealthy" : undefined;
}

/**
 * Undefined: the learner may become a voter. To be asked of the leader, who alone knows how far the others are.
 * @param match Index up to which the learner has the log; undefined: raft does not know it.
 * @param leaderMatch The leader's own.
 * @param isStrict `--strict-reconfig-check`: a learner that is behind is refused in any case.
 */
export function checkPromote(
  members: readonly Member[],
  match: number | undefined,
  leaderMatch: number,
  isStrict: boolean,
): CheckRefusal | undefined {
  if (match === undefined) return "idNotFound";
  if (match < leaderMatch * LEARNER_READY) return "learnerNotReady";
  const voters = votersOf(members);
  const started = voters.filter(isStarted).length + 1;
  return isStrict && started < quorumOf(voters.length + 1) ? "notEnoughStarted" : undefined;
}

/** Whether too few of these voting members have ever started to form a quorum. */
export function lacksQuorum(voters: readonly Pick<Member, "name">[]): boolean {
  return voters.filter(isStarted).length < quorumOf(voters.length);
}

const quorumOf = (size: number): number => Math.trunc(size / 2) + 1;
const votersOf = (members: readonly Member[]): Member[] => members.filter(({ isLearner }) => !isLearner);
/** It has published itself at least once. */
const isStarted = ({ name }: Pick<Member, "name">): boolean => name !== "";

function healthyCount(voters: readonly Member[], health: ClusterHealth): number {
  return voters.filter(({ id }) => {
    const since = health.activeSince(id);
    return id === health.self || (since !== undefined && since < health.nowMs - HEALTHY_MS);
  }).length;
}
