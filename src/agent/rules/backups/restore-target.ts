/** Chooses the backup for the moment or the revision that an operator asks for, and says how close it gets. Pure. */

import { compareNewestFirst } from "#backup/backup-info.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { toGeneration } from "../lineage.ts";
import type { ListedBackup } from "../machine-status.ts";
import { type AppliedPieces, formatTarget, type RestoreTarget } from "../recovery/recovery-request.ts";
import { findOriginal, MAY_BE_COPY } from "./find-original.ts";
import { findRollback, getReach, type HistoryPoint, startReach } from "./pieces.ts";

/** Whether a write with this time and revision is too late for the target. */
export function isAfterTarget(
  point: Pick<HistoryPoint, "time" | "revision">,
  target: RestoreTarget,
): boolean {
  if (target.revision !== undefined) return point.revision > target.revision;
  return target.time !== "latest" && point.time > target.time;
}

/** A watch that keeps up is checked every second, so a longer span means that it was held up. */
export const DELAY_NOTICE_MS = 3000;

/**
 * Says if writes that have arrived after the target may have been made well before it.
 * @param next The first of those writes. They were made between `since` and `time`.
 */
export function explainDelay(
  next: { readonly since: number; readonly time: number },
  { time }: RestoreTarget,
): string | undefined {
  if (time === "latest" || next.since >= time - DELAY_NOTICE_MS) return undefined;
  const span = `from ${formatTime(next.since)} to ${formatTime(next.time)}`;
  return `the recording of the pieces was held up ${span}, so writes from before your time may be left out; to include them, give a --revision`;
}

/** Says how the backup `next` shows that the cluster has lost the state `end`. */
export function explainRollback(end: HistoryPoint, next: HistoryPoint): string {
  const time = formatTime(Math.ceil(end.time / 1000) * 1000);
  return `the cluster had revision ${end.revision} at ${time}, but only ${next.revision} at ${formatTime(next.time)}, so a disk was rolled back or a clock was wrong`;
}

/** Whether the target is the time of the backup itself, which then needs no piece. @param backup From `listBefore`. */
export function isWholeBackup(backup: ListedBackup, target: RestoreTarget): boolean {
  return target.time !== "latest" && backup.time >= target.time;
}

/** Returns the backups from which a restore could start, the closest to the target first. It ignores their pieces. */
export function listBefore<T extends ListedBackup>(backups: readonly T[], target: RestoreTarget): T[] {
  // Ignore the milliseconds, because backups are listed with whole seconds. Only those from before a restore
  // have any.
  const early = backups.filter(
    ({ time, revision, reach }) =>
      reach?.isRewound || !isAfterTarget({ time: Math.floor(time / 1000) * 1000, revision }, target),
  );
  // Without a time, go by the revisions, which the schedule never lets fall. A time may come from a wrong clock, and a
  // rollback lowers the term.
  const closestFirst = early.toSorted(
    target.time === "latest" ? compareNewestFirst : (a, b) => b.time - a.time,
  );
  return omitStale(closestFirst, target);
}

/**
 * Leaves out a stopped member's backup if it has older data than the backup before it, unless the operator has given
 * exactly its time. It would otherwise pass for a later state, and hide the other backup and its pieces.
 */
function omitStale<T extends ListedBackup>(closestFirst: readonly T[], target: RestoreTarget): T[] {
  const kept: T[] = [];
  for (const backup of closestFirst.toReversed()) {
    const previous = kept.at(-1) ?? backup;
    const isStale = backup.isOfStoppedMember === true && compareNewestFirst(previous, backup) < 0;
    if (!isStale || isWholeBackup(backup, target)) kept.push(backup);
  }
  return kept.toReversed();
}

/**
 * Returns the backup that a restore would use. That is the closest one, unless the pieces of an earlier one get further.
 * If several are equally good, it returns the first.
 */
export function findBackup<T extends ListedBackup>(
  backups: readonly T[],
  target: RestoreTarget,
): T | undefined {
  const early = listBefore(backups, target);
  const [closest] = early;
  if (closest === undefined || isWholeBackup(closest, target)) return closest;
  const own = early.filter(({ clusterId }) => clusterId === closest.clusterId);
  // Machines with different clocks disagree about the revision at a time. Believe the lowest, which has no later write.
  const exact = own.filter(({ reach }) => reach?.isAtTarget === true && reach.doubt === undefined);
  const [lowest] = exact.toSorted((a, b) => getReach(a).revision - getReach(b).revision);
  const limit = Math.min(
    lowest?.reach?.revision ?? Number.POSITIVE_INFINITY,
    target.revision ?? Number.POSITIVE_INFINITY,
  );
  const getRevision = (backup: T): number => Math.min(getReach(backup).revision, limit);
  const usable = own.filter(
    (backup) =>
      backup === lowest ||
      (backup.revision <= closest.revision && (lowest === undefined || getReach(backup).revision <= limit)),
  );
  // For an exact revision, pieces are better than a rewound backup, which lacks ended leases and may be compacted.
  const isSecondBest = ({ isOfStoppedMember, reach }: T): boolean =>
    target.revision !== undefined && (isOfStoppedMember === true || reach?.isRewound === true);
  return usable.toSorted(
    (a, b) => getRevision(b) - getRevision(a) || Number(isSecondBest(a)) - Number(isSecondBest(b)),
  )[0];
}

/**
 * Marks the backups that must be rewound to the target's revision, and returns all backups. One such backup is the
 * cluster's next backup if no chain reaches the revision. Another is a stopped member's backup with that very revision,
 * because the member's log can go beyond the revision in the name.
 */
export function markRewound(backups: readonly ListedBackup[], target: RestoreTarget): ListedBackup[] {
  const { revision } = target;
  if (revision === undefined) return [...backups];
  const related = backups.filter((backup) => toGeneration(backup.revision) === toGeneration(revision));
  const best = findBackup(related, target);
  const isReached = best !== undefined && getReach(best).revision === revision;
  const [next] = related
    .filter((backup) => backup.revision > revision)
    .filter(
      (backup) =>
        best === undefined || backup.clusterId === best.clusterId || isOfAdoptedSuccessor(backup, best),
    )
    // A compaction does not raise the revision, so the oldest of an idle cluster's backups has the most history.
    .toSorted((a, b) => a.revision - b.revision || a.time - b.time);
  return backups.map((backup) => {
    const isRewound =
      (backup === next && !isReached) || (backup.isOfStoppedMember && backup.revision === revision);
    return isRewound ? { ...backup, reach: { ...startReach(backup), revision, isRewound } } : backup;
  });
}

/**
 * Whether the backup's cluster has taken the earlier one's place through `quorate adopt`. Unlike a recovery, that raises
 * the generation without raising the revisions, so both clusters can have the same revision.
 */
function isOfAdoptedSuccessor(backup: ListedBackup, earlier: ListedBackup): boolean {
  return (
    backup.clusterId !== earlier.clusterId &&
    backup.generation > earlier.generation &&
    toGeneration(backup.revision) === toGeneration(earlier.revision)
  );
}

/** Repeats `markRewound` without the damaged backups, because a later backup may have their revisions too. */
export function rewindPastDamaged(
  backups: readonly ListedBackup[],
  damagedNames: readonly string[],
  target: RestoreTarget | undefined,
): readonly ListedBackup[] {
  if (target === undefined || damagedNames.length === 0) return backups;
  const intact = markRewound(
    backups.filter(({ name }) => !damagedNames.includes(name)),
    target,
  );
  return backups.map((backup) => intact.find(({ name }) => name === backup.name) ?? backup);
}

function compareRegularFirst(a: ListedBackup, b: ListedBackup): number {
  return Number(a.isOfStoppedMember === true) - Number(b.isOfStoppedMember === true);
}

/** Returns undefined if a restore uses the backup as it is. */
export function getAppliedPieces({ revision, reach }: ListedBackup): AppliedPieces | undefined {
  return reach === undefined || (reach.revision === revision && !reach.isRewound)
    ? undefined
    : { revision: reach.revision, bytes: reach.bytes };
}

/** Returns the earliest whole second for which a restore uses all of the backup's reach. */
export function getReachTime(backup: ListedBackup): number {
  return getAppliedPieces(backup) === undefined
    ? backup.time
    : Math.ceil(getReach(backup).time / 1000) * 1000;
}

/** Returns the target that selects exactly this state again, even after more has been backed up. */
export function toExactTarget(backup: ListedBackup): RestoreTarget {
  const revision = getAppliedPieces(backup)?.revision;
  return revision === undefined ? { time: backup.time } : { time: "latest", revision };
}

/** Whether the operator has typed exactly the backup's time, or the revision that it reaches. */
export function isNamed(backup: ListedBackup, { time, revision }: RestoreTarget): boolean {
  return time === "latest"
    ? revision === getReach(backup).revision
    : formatTime(time) === formatTime(backup.time);
}

/** Describes the state that a restore of the backup produces, such as `revision 812 (2026-01-31T08:09:00Z)`. */
export function describeReach(backup: ListedBackup): string {
  const { revision } = getReach(backup);
  const time = formatTime(getReachTime(backup));
  if (backup.reach?.isRewound) return `revision ${revision} (before ${time})`;
  return backup.isOfStoppedMember
    ? `revision ${revision} or a little later (${time}, from a stopped member that may have been behind)`
    : `revision ${revision} (${time})`;
}

/** Returns the words that follow "the backup of TIME", with their leading space. */
export function describeChange(backup: ListedBackup): string {
  if (backup.reach?.isRewound) return " without its later writes";
  return getAppliedPieces(backup) === undefined ? "" : " with its pieces";
}

/**
 * Explains why the backup falls short of the target, in a sentence without its full stop. Returns undefined if nothing
 * suggests that.
 * @param revisions The current revisions of the members of the backup's cluster.
 */
export function explainShortfall(
  backup: ListedBackup,
  listed: readonly ListedBackup[],
  target: RestoreTarget,
  revisions: readonly number[] = [],
): string | undefined {
  const omitted = listed.find(({ clusterId, reach }) => clusterId === backup.clusterId && reach?.rollback);
  const rollback = explainAbandoned(backup, listed, target) ?? (omitted ?? backup).reach?.rollback;
  const reasons = [
    explainLimit(backup, listed, target, revisions),
    rollback,
    explainSharedRevision(backup, listed, target),
  ];
  return reasons.filter((reason) => reason !== undefined).join("; ") || undefined;
}

/** Says if the operator may have meant a later cluster's revision with the same number. */
function explainSharedRevision(
  backup: ListedBackup,
  listed: readonly ListedBackup[],
  { revision }: RestoreTarget,
): string | undefined {
  const [later] = listed
    .filter((each) => isOfAdoptedSuccessor(each, backup))
    .toSorted((a, b) => a.time - b.time);
  if (later === undefined || revision !== getReach(backup).revision) return undefined;
  const start = `revision ${later.revision} (${formatTime(later.time)})`;
  return `this is revision ${revision} of an EARLIER cluster (generation ${backup.generation}); the cluster that has taken its place (generation ${later.generation}) may have had other data at that revision, and its backups begin at ${start}`;
}

/** Says if a later backup shows that the cluster has lost the very state that is restored. It may be in another destination. */
function explainAbandoned(
  backup: ListedBackup,
  listed: readonly ListedBackup[],
  { time }: RestoreTarget,
): string | undefined {
  // A chain that goes on after the wanted time proves that the cluster still had this state then.
  if (time !== "latest" && backup.reach?.isAtTarget) return undefined;
  const next = findRollback(backup, getReach(backup), listed);
  return next && `this state may be ABANDONED: ${explainRollback(getReach(backup), next)}`;
}

function explainLimit(
  backup: ListedBackup,
  listed: readonly ListedBackup[],
  target: RestoreTarget,
  revisions: readonly number[],
): string | undefined {
  const { revision } = getReach(backup);
  const { isAtTarget, doubt, problem } = backup.reach ?? {};
  if (isAtTarget || isWholeBackup(backup, target) || revision === target.revision) return doubt;
  const limit = `the backups only reach ${describeReach(backup)}`;
  if (problem !== undefined) return `${limit}, because ${problem}`;
  if (target.revision !== undefined) return `${limit}, not revision ${target.revision}`;
  // A stopped member may have missed writes. Ignore its backup if that is evident, and otherwise prefer a regular one.
  const highest = Math.max(revision, ...revisions);
  const [next] = listed
    .filter((each) => !each.isOfStoppedMember || each.revision >= highest)
    .filter(
      (each) =>
        each.generation >= backup.generation && each.time > backup.time && isAfterTarget(each, target),
    )
    .toSorted(
      (a, b) =>
        Number(a.clusterId !== backup.clusterId) - Number(b.clusterId !== backup.clusterId) ||
        compareRegularFirst(a, b) ||
        a.time - b.time,
    );
  if (next !== undefined && next.clusterId !== backup.clusterId)
    return `${limit}; the next backup is from after a restore or a recovery, so by your time this state may have been replaced`;
  const known = next?.revision ?? highest;
  if (known <= revision) return undefined;
  if (next === undefined) return `${limit}, while the cluster has reached revision ${known}`;
  return `${limit}; the revisions ${revision + 1} to ${known} have no times, but --revision can take them from the backup of ${formatTime(next.time)}`;
}

/**
 * Returns an obstacle if the operator has named a revision that the backup does not reach. Unlike a time, a revision is
 * exact, and one digit too many would otherwise restore the latest state.
 * @param flag The command's flag for a time.
 */
export function explainMissedRevision(
  backup: ListedBackup,
  target: RestoreTarget,
  flag: string,
): Problem | undefined {
  const isReached = target.revision === undefined || target.revision === getReach(backup).revision;
  const problem = isReached ? undefined : explainShortfall(backup, [], target);
  if (problem === undefined) return undefined;
  return {
    problem,
    advice: `check the revision against \`quorate backup list\`, or use ${formatTarget(toExactTarget(backup), flag)}`,
  };
}

/**
 * Returns the newest span of time in which every revision is in some backup's pieces, or undefined if there is none.
 * It never reaches back beyond a rollback. Times are in milliseconds since 1970.
 */
export function findContinuousRange(
  listed: readonly ListedBackup[],
): { from: number; to: number } | undefined {
  const abandoned = listed.filter(({ reach }) => reach?.rollback !== undefined);
  const isBeforeRollback = ({ clusterId, time }: ListedBackup): boolean =>
    abandoned.some((each) => each.clusterId === clusterId && each.time >= time);
  const regular = listed.filter((backup) => !backup.isOfStoppedMember && !isBeforeRollback(backup));
  const last = findBackup(regular, { time: "latest" });
  if (last === undefined) return undefined;
  let first = last;
  for (const backup of regular.toSorted(compareNewestFirst)) {
    const isBefore = backup.clusterId === last.clusterId && backup.time < first.time;
    if (isBefore && getReach(backup).revision >= first.revision) first = backup;
  }
  const to = getReachTime(last);
  return first.time < to ? { from: first.time, to } : undefined;
}

/**
 * Says that all backups are later than the target, and names the earliest target that works.
 * @param flag The command's flag for a time.
 */
export function explainTooEarly(
  backups: readonly ListedBackup[],
  target: RestoreTarget,
  flag: string,
): { readonly problem: string; readonly advice: string; readonly oldest: RestoreTarget } {
  const findLowest = (field: "time" | "revision"): number =>
    backups.reduce((lowest, backup) => Math.min(lowest, backup[field]), Number.POSITIVE_INFINITY);
  const field = target.revision === undefined ? "time" : "revision";
  const oldest: RestoreTarget = { time: "latest", [field]: findLowest(field) };
  const advice = `the oldest one is ${formatTarget(oldest, flag)}`;
  return { problem: `no backup from that ${field} or earlier`, advice, oldest };
}

/**
 * Chooses the backup for a command that asks no machine, and so can only go by the listing.
 * @param listed Is not empty.
 * @param flag The command's flag for a time.
 * @throws RefusedError backup_missing, other_cluster
 */
export function chooseListed(
  listed: readonly ListedBackup[],
  target: RestoreTarget,
  location: string,
  flag: string,
): ListedBackup {
  const best = findBackup(listed, target);
  if (best === undefined) {
    const { problem, advice } = explainTooEarly(listed, target, flag);
    throw new RefusedError("backup_missing", `${location} has ${problem}`, { advice });
  }
  const missed = explainMissedRevision(best, target, flag);
  if (missed !== undefined)
    throw new RefusedError("backup_missing", missed.problem, { advice: missed.advice });
  const last = findOriginal(best, listed);
  if (last === undefined) return best;
  const originals = listed.filter(({ clusterId }) => clusterId === last.clusterId);
  const choices = [findBackup(originals, target) ?? last, best];
  const named = choices.find((backup) => isNamed(backup, target));
  if (named !== undefined) return named;
  const advice = choices.map(
    (backup) => `${formatTarget(toExactTarget(backup), flag)} for generation ${backup.generation}`,
  );
  throw new RefusedError("other_cluster", MAY_BE_COPY, {
    advice: `choose with ${advice.join(", or ")}; or delete the other cluster's backups, whose names have its generation after "-g"`,
  });
}

/**
 * Like `explainShortfall`, for a command that shows no plan. Its exit code may be all that anybody looks at.
 * @param flag The command's flag for a time.
 * @throws RefusedError backup_damaged if pieces are damaged or missing.
 */
export function checkShortfall(
  backup: ListedBackup,
  listed: readonly ListedBackup[],
  target: RestoreTarget,
  flag: string,
): string | undefined {
  const shortfall = explainShortfall(backup, listed, target);
  if (shortfall === undefined || backup.reach?.problem === undefined) return shortfall;
  throw new RefusedError("backup_damaged", shortfall, {
    advice: `to open what is left, use ${formatTarget(toExactTarget(backup), flag)} instead`,
  });
}
