/** Decides which backups to remove after a new one. docs/internals/backups.md explains the rules. Pure. */
import type { Retention } from "#lib/flags/retention-flag.ts";
import { type BackupInfo, newestFirst } from "./backup-info.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WEEK_MS = 7 * DAY_MS;
/** Periods are in UTC, and are counted from the first Monday of 1970. */
const MONDAY_MS = 4 * DAY_MS;

/**
 * @param listed All of the token's backups in the destination.
 * @param saved The one among them that this machine has just taken. Its time stands for the present.
 * @returns the oldest first, so that an interrupted removal leaves the newer ones.
 */
export function selectExpired<Backup extends BackupInfo>(
  listed: readonly Backup[],
  saved: Backup,
  retention: Retention,
): Backup[] {
  if (retention === "all") return [];
  const {
    last = 0,
    hourly = 0,
    daily = 0,
    weekly = 0,
  } = typeof retention === "number" ? { last: retention } : retention;
  const history = selectHistory(listed, saved).toSorted(newestFirst);
  const kept = new Set([
    saved,
    // Two machines that keep one backup would otherwise each remove the other's, and leave none.
    history[0],
    ...[saved, ...history.filter((backup) => backup !== saved)].slice(0, last),
    ...selectPerPeriod(history, saved.time, HOUR_MS, hourly),
    ...selectPerPeriod(history, saved.time, DAY_MS, daily),
    ...selectPerPeriod(history, saved.time, WEEK_MS, weekly),
  ]);
  return history.filter((backup) => !kept.has(backup)).toReversed();
}

/** Returns the backups of this cluster, and of the clusters that had ended before it. Any other cluster may still run. */
function selectHistory<Backup extends BackupInfo>(listed: readonly Backup[], saved: Backup): Backup[] {
  const began = listed
    .filter(({ clusterId }) => clusterId === saved.clusterId)
    .reduce((earliest, { time }) => Math.min(earliest, time), saved.time);
  const concurrent = listed.filter(({ generation, time }) => generation >= saved.generation || time > began);
  const otherIds = new Set(concurrent.map(({ clusterId }) => clusterId));
  otherIds.delete(saved.clusterId);
  return listed.filter(({ clusterId }) => !otherIds.has(clusterId));
}

/**
 * Returns each cluster's newest backup in the present period, and in the last `count` earlier periods that have any.
 * Empty periods do not count, so neither a long outage nor a jump of the clock makes everything expire. Periods in
 * the future do not count either, and keep a backup each, because it may be this machine whose clock is wrong.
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
