/**
 * A restore or a recovery only brings back writes that a rollback has abandoned if its plan warns of that, or if the
 * operator has asked for a time at which the cluster still had them.
 */
import { getAppliedPieces } from "#agent/rules/backups/restore-target.ts";
import { isServing } from "#agent/rules/machine-status.ts";
import type { FullPlan } from "#agent/rules/recovery/confirm-plan.ts";
import type { RecoveryRequest } from "#agent/rules/recovery/recovery-request.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { AgentState } from "../coverage.ts";
import type { Cluster } from "../etcd/cluster.ts";
import { type Entry, findEntry, hasWrite, listVoters } from "../etcd/log.ts";
import { applyPieces } from "../pieces.ts";
import type { World } from "../world.ts";

const NAME = "rollbacks-are-noticed";
/** A backup's time is rounded up to a second. */
const ROUNDING_MS = 1000;

/** A plan as the operator has seen it. */
export interface ShownPlan {
  readonly plan: FullPlan;
  readonly request: Pick<RecoveryRequest, "time" | "revision">;
  readonly output: string;
  /** The time of day at which the command began. */
  readonly startedAt: number;
}

/** Called with every plan, accepted or not. It rebuilds the data that the plan would restore, unless that is gone by now. */
export async function checkPlannedHistory(world: World, shown: ShownPlan): Promise<void> {
  const { backup: listed, machine } = shown.plan.source;
  const backups = world.hosts.find(({ name }) => name === machine.name)?.backups ?? [];
  const backup = backups.find((each) => each.listed.name === listed?.name);
  if (listed === undefined || backup === undefined) return;
  const reach = getAppliedPieces(listed);
  try {
    const last = reach && (await applyPieces(world, world.getPieces(backups), backup, reach.revision));
    checkHistory(world, shown, backup.cluster, last ?? backup.last);
  } catch (error) {
    if (!isExpectedError(error)) throw error;
  }
}

/**
 * Checks the state that a plan restores, and returns the name under which to count it if the plan is carried out.
 * @param last The backup's state after its pieces.
 */
export function checkHistory(
  world: World,
  shown: ShownPlan,
  cluster: Cluster,
  last: Entry,
): AgentState | undefined {
  const { request, output, startedAt } = shown;
  const { time } = request;
  if (cluster.abandonedAt.size === 0) {
    // An old copy of a disk looks like a disk that was put back, even if it has never been started.
    const looksRolledBack = world.hasHadWrongClock || world.faults.counts.copied > 0 || cluster.hasRunCopy;
    // A plan only sees that entries are missing. They may have changed users or leases, which raises no revision.
    const hasReason = looksRolledBack || cluster.abandonedEntries.size > 0;
    world.check(hasReason || !output.includes("rolled back"), NAME, "a plan warns of a rollback without one");
    return undefined;
  }
  const abandonedAt = findAbandonment(cluster, last);
  if (abandonedAt === undefined) return "restored the history after a rollback";
  if (abandonedAt >= Math.min(startedAt, typeof time === "number" ? time : Infinity)) return undefined;
  if (/Warning: .*ABANDONED/.test(output)) {
    world.reach("plan warns of an abandoned history");
    return undefined;
  }
  const isKnown = hasLaterBackup(shown, last, abandonedAt) || hasMembersBehind(shown.plan, cluster, last);
  world.check(
    !isKnown || world.hasHadWrongClock,
    NAME,
    `a plan restores the abandoned revision ${last.revision} without a warning`,
  );
  return "excused restore: rollback unknown";
}

/** Returns the time of day at which the cluster abandoned this state, if it has. */
export function findAbandonment({ abandonedAt, committed }: Cluster, last: Entry): number | undefined {
  const lost = findEntry(last, ({ write }) => abandonedAt.has(write));
  // The last writes before a snapshot may be committed once more after the rollback.
  return lost === undefined || hasWrite(committed, lost.write) ? undefined : abandonedAt.get(lost.write);
}

/** Whether the command has found a backup from after the rollback that suits the target, or has a lower revision. */
function hasLaterBackup({ plan, request }: ShownPlan, last: Entry, abandonedAt: number): boolean {
  const { time = "latest", revision } = request;
  return plan.sources.some(({ clusterId, backup }) => {
    if (backup === undefined || clusterId !== plan.source.clusterId) return false;
    if (backup.isOfStoppedMember || backup.time <= abandonedAt + ROUNDING_MS) return false;
    const suitsTarget = revision === undefined && (time === "latest" || backup.time <= time);
    return suitsTarget || backup.revision < last.revision;
  });
}

/** Whether the command has found all serving members behind the restored state, or else the logs of all voters. */
function hasMembersBehind({ source, sources }: FullPlan, cluster: Cluster, last: Entry): boolean {
  const members = sources.filter(
    ({ clusterId, machine, data }) => clusterId === cluster.id && data !== undefined && data === machine.data,
  );
  const serving = members.filter(({ machine }) => isServing(machine.member));
  if (source.backup?.isOfStoppedMember) return false;
  // If a member has begun to serve during its inspection, the revision of its files is already out of date.
  if (serving.length > 0 && serving.every(({ machine }) => (machine.member?.revision ?? 0) < last.revision))
    return true;
  const isComplete = listVoters(cluster.committed).every(({ id }) =>
    members.some(({ data }) => data?.memberId === id),
  );
  return isComplete && members.every(({ lastEntry }) => lastEntry.index < source.lastEntry.index);
}
