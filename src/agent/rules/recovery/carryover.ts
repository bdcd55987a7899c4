/** Decides what a restore takes from the present data, so that it neither opens the cluster nor hands a lock back. Pure. */
import type { Problem } from "#lib/errors.ts";
import { isReplaced } from "../lineage.ts";
import { type Carryover, LEASES_FLAG, type RecoveryRequest, USERS_FLAG } from "./recovery-request.ts";
import { hasNewerLog, isBeingServed, isInactive, type RecoverySource } from "./recovery-source.ts";

interface Sources {
  readonly source: RecoverySource;
  readonly sources: readonly RecoverySource[];
}

/** Returns undefined for a recovery, and if the chosen machine has no present data. */
export function chooseCarryover(
  { source, sources }: Sources,
  request: RecoveryRequest,
): Carryover | undefined {
  const present = listPresent(sources).find(({ machine }) => machine === source.machine);
  return request.time === undefined ? undefined : present && toCarryover(source, present, request);
}

/** Whether the build has to read the present data. */
export function needsPresent({ users, checksLeases }: Carryover): boolean {
  return users !== "backup" || checksLeases;
}

/** Whether the new cluster gets the present users and roles, given on which side users are enabled. */
export function keepsUsers({ users }: Carryover, enabled: { now: boolean; inBackup: boolean }): boolean {
  return enabled.now && (users === "present" || (users === "fallback" && !enabled.inBackup));
}

/** Explains why the chosen machine cannot tell which users and leases the cluster has now, although that matters. */
export function findCarryoverProblem(
  { source, sources }: Sources,
  request: RecoveryRequest,
): Problem | undefined {
  const { machine } = source;
  const all = listPresent(sources);
  const own = all.find((each) => each.machine === machine);
  const newer =
    own && isBeingServed(own) ? undefined : all.find((each) => own === undefined || isNewer(each, own));
  const present = newer ?? own;
  if (request.time === undefined || present === undefined) return undefined;
  if (!needsPresent(toCarryover(source, present, request))) return undefined;
  const otherwise = `to take the backup's instead, add ${USERS_FLAG} ${LEASES_FLAG}`;
  if (newer !== undefined)
    return {
      problem: `${machine.name} would restore the backup, but ${newer.machine.name} has newer data, so the present users and leases would be lost`,
      advice: `let ${machine.name} catch up, after \`quorate recover\` if there is no quorum, or give --backup-from a location that ${newer.machine.name} can read; ${otherwise}`,
    };
  if (machine.carriesOver === true) return undefined;
  return {
    problem: `the agent of ${machine.name} has version ${machine.version}, which cannot keep the present users and leases`,
    advice: `upgrade quorate there, and restart \`quorate join\`; ${otherwise}`,
  };
}

function listPresent(sources: readonly RecoverySource[]): readonly RecoverySource[] {
  return sources.filter((each) => each.data !== undefined && !isInactive(each));
}

function isNewer(a: RecoverySource, b: RecoverySource): boolean {
  return a.clusterId === b.clusterId ? hasNewerLog(a, b) : a.generation > b.generation;
}

function toCarryover(backup: RecoverySource, present: RecoverySource, request: RecoveryRequest): Carryover {
  // A member that was down can be behind the backup. Its users and leases are then the older ones.
  const isLater =
    present.clusterId === backup.clusterId
      ? isBeingServed(present) || !hasNewerLog(backup, present)
      : isReplaced(present.machine.lineage, backup.clusterId) && present.generation > backup.generation;
  const isSuccessor = isLater && request.origin?.keys === undefined;
  const users = isSuccessor ? "present" : "fallback";
  return {
    users: request.usersFromBackup ? "backup" : users,
    checksLeases: isSuccessor && !request.leasesFromBackup,
  };
}
