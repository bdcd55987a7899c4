/** Decides whether a load balancer should send clients to a machine, and whether one more machine may stop. Pure. */

import { judgeMember, type MemberHealthWord } from "#discovery-api/health/member-health.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { plural } from "#lib/plural.ts";
import { isAtNewAddress } from "../choose-announcement.ts";
import { isLearnerMachine, type MachineStatus, toMemberEvidence } from "../machine-status.ts";
import { getOwnCluster } from "./cluster-status.ts";

/** Anybody who reaches the status port can read the reason, so it quotes no path, URL or error. */
export interface Readiness {
  readonly isReady: boolean;
  readonly reason: string;
}

/**
 * Decides whether a machine is ready for clients. It stays ready under a NOSPACE alarm, because the alarm affects all
 * members at once, and the reads and deletes that fix it must still reach a member.
 */
export function assessServing(machine: MachineStatus): Readiness {
  const { name, alarms = [] } = machine;
  const obstacle = findServingObstacle(machine);
  if (obstacle !== undefined) return { isReady: false, reason: `${name} ${obstacle}` };
  const isFull = alarms.some(({ type }) => type === "NOSPACE");
  const limit = isFull ? ", but the NOSPACE alarm allows only reads and deletes" : "";
  return { isReady: true, reason: `${name} serves clients${limit}` };
}

/**
 * Judges a machine's own member without asking the others. It therefore takes a member that has no leader for one
 * without a quorum, although it may only be cut off.
 */
export function judgeOwnMember(machine: MachineStatus): MemberHealthWord {
  const { role = "starting" } = machine.member ?? {};
  return judgeMember(toMemberEvidence(machine), role !== "no-leader" && role !== "starting");
}

/** Returns why the machine cannot serve clients, as a phrase that follows its name, or undefined if it can. */
function findServingObstacle(machine: MachineStatus): string | undefined {
  const { activity, attempts, data, member, alarms = [] } = machine;
  if (activity.type === "stopping") return "is stopping";
  // The member may still be running, because a machine records an attempt before it stops its member.
  if (attempts.length > 0) return "takes part in a recovery";
  if (data !== undefined && data.state !== "intact") return DATA_OBSTACLES[data.state];
  const condition = judgeOwnMember(machine);
  if (condition === "failed") return OBSTACLES.failed;
  if (member === undefined)
    return activity.type === "waiting" ? "is waiting to join or to start" : "is starting";
  // A member does not respond to any request during a defragmentation.
  if (machine.isDefragmenting) return "is defragmenting its database";
  if (isLearnerMachine(machine)) return "is a learner";
  // The alarm does not always name the corrupt member, so no member counts as ready. etcd's own /readyz does the same.
  if (alarms.some(({ type }) => type === "CORRUPT")) return "is in a cluster with the CORRUPT alarm";
  if (member.role === "unknown" && member.serves === undefined) return OBSTACLES.unreachable;
  if (condition !== "healthy") return OBSTACLES[condition];
  const isListed = getOwnCluster(machine)?.members.some(({ id }) => id === data?.memberId);
  return isListed ? undefined : "is not in its cluster's member list";
}

const OBSTACLES = {
  starting: "is starting",
  stuck: "is stuck: its member runs, but answers no reads",
  "no-quorum": "has no quorum",
  failed: "has failed: it cannot start its member",
  unreachable: "gets no answer from its member",
} as const;

const DATA_OBSTACLES = {
  damaged: "has damaged data",
  removed: "has been removed from its cluster",
  left: "has left its cluster",
} as const;

/** A smaller cluster needs every voter for its quorum. */
export const VOTERS_MIN = 3;

export interface StopEvidence {
  /** The machine that is asked, which need not be a member. */
  readonly own: MachineStatus;
  /** The members that it knows of, each with what its agent has just said. */
  readonly answers: readonly {
    readonly member: Pick<ReportedMember, "id" | "name" | "isLearner">;
    readonly machine: MachineStatus | undefined;
  }[];
}

export interface StopVerdict extends Readiness {
  /** Set if the only obstacle is that a voter has not applied this index yet. */
  readonly awaitedIndex?: number;
}

/**
 * Decides whether one more machine may stop. The verdict is about the cluster, and not about the machine that is asked.
 * Stopping a broken machine would do no harm, but a rolling update would take that machine's yes as the signal to stop
 * the next one.
 * @param awaitedIndex The index from an earlier verdict, which every voter must have applied by now. The newest index
 * would not do, because under load some voter is always behind it.
 */
export function assessStop(evidence: StopEvidence, awaitedIndex?: number): StopVerdict {
  const machines = evidence.answers.flatMap(({ machine }) => machine ?? []);
  const obstacle =
    checkMembers(evidence) ?? checkAgreement(evidence, machines) ?? checkSize(evidence.own, machines);
  if (obstacle !== undefined) return { isReady: false, reason: obstacle };
  const index = awaitedIndex ?? Math.max(...machines.map(({ member }) => member?.appliedIndex ?? 0));
  const behind = machines.find(({ member }) => (member?.appliedIndex ?? -1) < index);
  if (behind !== undefined)
    return { isReady: false, reason: `${behind.name} has not caught up`, awaitedIndex: index };
  return { isReady: true, reason: `all ${machines.length} voters are healthy, so one machine may stop` };
}

function checkMembers({ own, answers }: StopEvidence): string | undefined {
  if (own.attempts.length > 0) return `${own.name} takes part in a recovery`;
  if (answers.length === 0) return `${own.name} does not know its cluster's members yet`;
  for (const { member, machine } of answers) {
    const name = member.name || `member ${member.id}`;
    // A learner blocks the stop, because its promotion would change the quorum.
    if (member.isLearner) return `${name} is a learner`;
    if (machine === undefined) return `the agent of ${name} does not answer`;
    const obstacle = findServingObstacle(machine);
    if (obstacle !== undefined) return `${name} ${obstacle}`;
    // A member that has moved can follow the leader over a connection that it opened itself, although the other voters
    // cannot call it.
    if (isAtNewAddress(machine)) return `${name} has a new address that its cluster does not list yet`;
  }
  return undefined;
}

/**
 * Checks that all voters list exactly the members that were asked, because the list that we started from may be
 * outdated.
 */
function checkAgreement({ answers }: StopEvidence, machines: readonly MachineStatus[]): string | undefined {
  const leaders = machines.filter(({ member }) => member?.role === "leader");
  if (leaders.length !== 1) return "the leader is changing";
  const clusterId = leaders[0]?.member?.cluster?.clusterId;
  const asked = listRoles(answers.map(({ member }) => member));
  for (const { name, member } of machines) {
    if (member?.cluster === undefined) return `${name} cannot read its member list`;
    if (member.cluster.clusterId !== clusterId) return `${name} is in another cluster than the leader`;
    if (listRoles(member.cluster.members) !== asked) return "the member list is changing";
  }
  return undefined;
}

/**
 * Checks the number of voters against the cluster's size. Agents learn of a resize at different times, so the stop must
 * be safe for every size that any of them reports.
 */
function checkSize(own: MachineStatus, voters: readonly MachineStatus[]): string | undefined {
  const sizes = [own, ...voters].flatMap(({ size }) => size ?? []);
  if (sizes.length === 0) return "no machine knows the cluster's size";
  const wanted = Math.max(...sizes);
  if (voters.length < wanted) return `the cluster has ${voters.length} of its ${wanted} voters`;
  // Use the smallest size here, because a shrink may be about to remove the extra voters.
  const lasting = Math.min(...sizes);
  if (lasting < VOTERS_MIN) return `a cluster of ${plural(lasting, "voter")} has no quorum if one stops`;
  return undefined;
}

function listRoles(members: readonly Pick<ReportedMember, "id" | "isLearner">[]): string {
  const roles = members.map(({ id, isLearner }) => `${id} ${isLearner}`);
  return roles.toSorted().join();
}
