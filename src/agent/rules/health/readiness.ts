/** Decides whether a load balancer should send clients to a machine. Pure. */

import { judgeMember, type MemberHealthWord } from "#wire/health/member-health.ts";
import { isLearnerMachine, type MachineStatus, toMemberEvidence } from "../machine-status.ts";
import { getOwnCluster } from "./cluster-status-view.ts";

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
export function findServingObstacle(machine: MachineStatus): string | undefined {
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
