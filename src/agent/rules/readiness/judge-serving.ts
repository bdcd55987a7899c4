/** Decides whether a load balancer should send clients to a machine. Pure. */

import { hasLeader, type MachineStatus } from "../machine-status.ts";
import { getOwnCluster } from "../status/cluster-view.ts";

/** Anybody who reaches the status port can read the reason, so it quotes no path, URL or error. */
export interface Readiness {
  readonly isReady: boolean;
  readonly reason: string;
}

/** NOSPACE does not count, because it affects all members at once, and the reads and deletes that cure it must reach one. */
export function judgeServing(machine: MachineStatus): Readiness {
  const { name, alarms = [] } = machine;
  const obstacle = findServingObstacle(machine);
  if (obstacle !== undefined) return { isReady: false, reason: `${name} ${obstacle}` };
  const isFull = alarms.some(({ type }) => type === "NOSPACE");
  const limit = isFull ? ", but the NOSPACE alarm allows only reads and deletes" : "";
  return { isReady: true, reason: `${name} serves clients${limit}` };
}

/** @returns the rest of a sentence that begins with the machine's name, or undefined if the machine serves. */
export function findServingObstacle(machine: MachineStatus): string | undefined {
  const { activity, attempts, data, member, alarms = [] } = machine;
  if (activity.type === "stopping") return "is stopping";
  // The member may still run, because a machine records an attempt first.
  if (attempts.length > 0) return "takes part in a recovery";
  if (activity.type === "failed") return "cannot start its member";
  if (data !== undefined && data.state !== "intact") return DATA_OBSTACLES[data.state];
  if (member === undefined && activity.type === "waiting") return "is waiting to join or to start";
  if (member === undefined || member.role === "starting") return "is starting";
  // The member answers no request until it has finished.
  if (machine.isDefragmenting) return "is defragmenting its database";
  if (member.role === "unknown") return "gets no answer from its member";
  if (!hasLeader(member)) return "has no leader";
  const own = getOwnCluster(machine)?.members.find(({ id }) => id === data?.memberId);
  if (own === undefined) return "is not in its cluster's member list";
  if (own.isLearner) return "is a learner";
  // The alarm does not always name the member that differs, so none is trusted. etcd's own /readyz does the same.
  if (alarms.some(({ type }) => type === "CORRUPT")) return "is in a cluster with the CORRUPT alarm";
  return undefined;
}

const DATA_OBSTACLES = {
  damaged: "has damaged data",
  removed: "has been removed from its cluster",
  left: "has left its cluster",
} as const;
