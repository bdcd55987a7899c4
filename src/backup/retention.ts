/** Decides which backups to remove after a new one. docs/internals/backups.md explains the rules. Pure. */

import { type BackupInfo, compareNewestFirst } from "./backup-info.ts";
import type { Retention } from "./retention-flag.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
/** Periods are in UTC, and are counted from the first Monday of 1970. */
const MONDAY_MS = 4 * DAY_MS;
/** Longer than the longest `--backup-interval`, so a cluster that is still running stores a backup within this time. */
const SILENCE_MS = WEEK_MS + DAY_MS;

/** The facts that retention needs and that the listing does not show. */
export interface RetentionFacts {
  /**
   * The clusters that this cluster has replaced while a majority of their members was stopped. They cannot be running
   * any more.
   */
  readonly endedIds: readonly string[];
  /** The backups that an unfinished restore needs. */
  readonly heldNames: readonly string[];
}

export interface PruneOrder {
  /** The name of the backup that this member has just taken. */
  readonly saved: string;
  readonly keep: Retention;
  readonly facts: RetentionFacts;
}

/**
 * Returns the backups to remove, oldest first, so that an interrupted removal leaves the newer ones.
 * @param listed All of the token's backups in the destination.
 * @param saved The listed backup that this machine has just taken. Its time is used as the current time.
 */
export function selectExpired<Backup extends BackupInfo & { readonly name: string }>(
  listed: readonly Backup[],
  saved: Backup,
  retention: Retention,
  { endedIds, heldNames }: RetentionFacts = { endedIds: [], heldNames: [] },
): Backup[] {
  if (retention === "all") return [];
  const {
    last = 0,
    hourly = 0,
    daily = 0,
    weekly = 0,
  } = typeof retention === "number" ? { last: retention } : retention;
  const { history, evidence } = selectHistory(listed.toSorted(compareNewestFirst), saved, endedIds);
  const kept = new Set([
    saved,
    ...evidence,
    ...history.filter(({ name }) => heldNames.includes(name)),
    // Always keep the newest backup. Otherwise two machines that each keep only one backup would remove each other's,
    // and leave none.
    history[0],
    ...[saved, ...history.filter((backup) => backup !== saved)].slice(0, last),
    ...selectPerPeriod(history, saved.time, HOUR_MS, hourly),
    ...selectPerPeriod(history, saved.time, DAY_MS, daily),
    ...selectPerPeriod(history, saved.time, WEEK_MS, weekly),
  ]);
  return history.filter((backup) => !kept.has(backup)).toReversed();
}

/**
 * Returns as `history` the backups that retention applies to: those of this cluster, and of the clusters that have
 * ended before it. This cluster may be a copy whose original is still running, so an earlier cluster only counts as
 * ended if that is proven, or if it has taken no backup for a long time.
 *
 * `evidence` lists the backups of this cluster that later runs depend on. They show when this cluster began, and
 * since when each earlier cluster has been silent.
 */
function selectHistory<Backup extends BackupInfo>(
  listed: readonly Backup[],
  saved: Backup,
  endedIds: readonly string[],
): { history: readonly Backup[]; evidence: readonly (Backup | undefined)[] } {
  const byTime = listed.toSorted((a, b) => a.time - b.time);
  const own = byTime.filter(({ clusterId }) => clusterId === saved.clusterId);
  const lastByCluster = new Map(byTime.map((backup) => [backup.clusterId, backup]));
  lastByCluster.delete(saved.clusterId);
  const others = [...lastByCluster.values()];
  const earlier = others.filter(({ generation }) => generation < saved.generation);
  const findFirstAfter = (last: Backup): Backup | undefined => own.find(({ time }) => time > last.time);
  const hasEnded = (last: Backup): boolean => {
    const firstAfter = findFirstAfter(last);
    if (firstAfter === undefined) return false;
    if (endedIds.includes(last.clusterId) && firstAfter === own[0]) return true;
    // If a later cluster exists, the silent cluster may have been recovered into it, so its silence proves nothing.
    return earlier.length === others.length && saved.time - firstAfter.time > SILENCE_MS;
  };
  const open = earlier.filter((last) => !hasEnded(last));
  // Spare the predecessors of a cluster that may still be running, because that cluster prunes them itself.
  const past = earlier.filter((last) => open.every(({ generation }) => generation < last.generation));
  const ids = new Set([saved, ...past].map(({ clusterId }) => clusterId));
  return {
    history: listed.filter(({ clusterId }) => ids.has(clusterId)),
    evidence: open.length === 0 ? [] : [own[0], ...open.map(findFirstAfter)],
  };
}

/**
 * Returns each cluster's newest backup in the current period, and in the last `count` earlier periods that have any.
 * Empty periods do not count, so neither a long outage nor a jump of the clock makes everything expire. Periods in the
 * future do not count either, but keep one backup each, because this machine's clock may be the wrong one.
 * @param history The newest comes first.
 */
function selectPerPeriod<Backup extends BackupInfo>(
  history: readonly Backup[],
  now: number,
  periodMs: number,
  count: number,
): Backup[] {
  if (count === 0) return [];
  const toPeriod = (time: number): number => Math.floor((time - MONDAY_MS) / periodMs);
  const periods = new Set(history.map(({ time }) => toPeriod(time)));
  const earlier = [...periods].filter((period) => period < toPeriod(now)).toSorted((a, b) => b - a);
  const oldest = earlier[count - 1] ?? Number.NEGATIVE_INFINITY;
  const recent = history.filter(({ time }) => toPeriod(time) >= oldest);
  const groups = Map.groupBy(recent, ({ time, clusterId }) => `${toPeriod(time)} ${clusterId}`);
  return [...groups.values()].flatMap((group) => group.slice(0, 1));
}

export interface PrunedBackups<Backup> {
  /** The backup that this machine has just taken. Its time is used as the current time. */
  readonly saved: Backup;
  /** The backups that retention has left, the newest first. */
  readonly kept: readonly Backup[];
  readonly removed: readonly Backup[];
}
