/** Decides whether a load balancer should send clients to a machine. Pure. */

import { hasLeader, type MachineStatus } from "../machine-status.ts";
import { getOwnCluster } from "../status/cluster-status-view.ts";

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

/** Returns why the machine cannot serve clients, as a phrase that follows its name, or undefined if it can. */
export function findServingObstacle(machine: MachineStatus): string | undefined {
  const { activity, attempts, data, member, alarms = [] } = machine;
  if (activity.type === "stopping") return "is stopping";
  // The member may still be running, because a machine records an attempt before it stops its member.
  if (attempts.length > 0) return "takes part in a recovery";
  if (activity.type === "failed") return "cannot start its member";
  if (data !== undefined && data.state !== "intact") return DATA_OBSTACLES[data.state];
  if (member === undefined && activity.type === "waiting") return "is waiting to join or to start";
  if (member === undefined || member.role === "starting") return "is starting";
  // A member does not respond to any request during a defragmentation.
  if (machine.isDefragmenting) return "is defragmenting its database";
  if (member.role === "unknown") return "gets no answer from its member";
  if (!hasLeader(member)) return "has no leader";
  const own = getOwnCluster(machine)?.members.find(({ id }) => id === data?.memberId);
  if (own === undefined) return "is not in its cluster's member list";
  if (own.isLearner) return "is a learner";
  // The alarm does not always name the corrupt member, so no member counts as ready. etcd's own /readyz does the same.
  if (alarms.some(({ type }) => type === "CORRUPT")) return "is in a cluster with the CORRUPT alarm";
  return undefined;
}

const DATA_OBSTACLES = {
  damaged: "has damaged data",
  removed: "has been removed from its cluster",
  left: "has left its cluster",
} as const;
