/** The stored figures about the service's use, and their sums for a day or a month. Pure. */
import { isJsonObject, parseJsonObject } from "#lib/json-object.ts";
import type { Steps } from "#lib/limits/steps.ts";

export const HOUR_MS = 3_600_000;
/** The number of hourly records. They are reused in a ring, so each hour replaces the hour from 31 days earlier. */
export const HOURS_MAX = 31 * 24;
/** The maximum number of stored outages. Beyond it, the shortest outage is forgotten. */
const OUTAGES_MAX = 100;
/**
 * Durations are counted in a histogram whose classes grow by this ratio. A median is therefore within 5% of the exact
 * value.
 */
const DURATION_RATIO = 1.1;
/** About 19 days. Longer durations fall in this class. */
const DURATION_CLASS_MAX = 150;

/**
 * Counters that can be summed over time and over front ends. A numeric name is a class of durations (see
 * `toDurationClass`).
 */
export type Counts = Partial<Record<"created" | "completed" | "refused" | "queries" | number, number>>;

export interface Hour {
  /** Hours since 1970. */
  readonly hour: number;
  readonly counts: Counts;
  /** The number of bytes last counted against the storage limit. It also applies to later hours that have no record. */
  readonly bytes: number;
}

/** Milliseconds since 1970. */
export type Interval = readonly [from: number, to: number];

export interface Uptime {
  /** When recording began, in milliseconds since 1970. */
  readonly since: number;
  /** The times at which no front end could write to the registry, in order and without overlaps. */
  readonly outages: readonly Interval[];
}

export interface ServiceActivity extends Uptime {
  readonly lastBackupAt?: number | undefined;
  readonly hours: readonly Hour[];
  /** The time of the reading, in milliseconds since 1970. */
  readonly now: number;
}

export const PERIODS = {
  day: { buckets: 24, bucketMs: HOUR_MS },
  month: { buckets: 30, bucketMs: 24 * HOUR_MS },
};
export type Period = keyof typeof PERIODS;

/** An hour of a day, or a day of a month, in UTC. */
export interface ActivityBucket {
  readonly from: number;
  /** Absent if nothing was recorded, because the service was down or did not exist yet. */
  readonly counts?: Counts;
  readonly bytes?: number | undefined;
}

/** Adds up counters, and omits those whose sum is 0. */
export function addCounts(all: readonly (Counts | undefined)[]): Counts {
  const sum: Record<string, number> = {};
  for (const counts of all)
    for (const [name, count] of Object.entries(counts ?? {})) if (count) sum[name] = (sum[name] ?? 0) + count;
  return sum;
}

/** Adds to a record, or replaces the record of another hour. */
export function addHour(stored: Hour | undefined, added: Hour): Hour {
  return stored?.hour === added.hour ? { ...added, counts: addCounts([stored.counts, added.counts]) } : added;
}

/** Joins the intervals that are at most `gapMs` apart. @param intervals Sorted by their start. */
export function joinIntervals(intervals: readonly Interval[], gapMs: number): Interval[] {
  const joined: Interval[] = [];
  for (const [from, to] of intervals) {
    const last = joined.at(-1);
    if (last !== undefined && from - last[1] <= gapMs) joined.splice(-1, 1, [last[0], Math.max(last[1], to)]);
    else joined.push([from, to]);
  }
  return joined;
}

/** Merges two records. The outages are combined as a union, because several front ends may report the same outage. */
export function addUptime(stored: Uptime | undefined, added: Uptime, now: number): Uptime {
  const all = [...(stored?.outages ?? []), ...added.outages].toSorted(([a], [b]) => a - b);
  const outages = joinIntervals(all, 0).filter(([, to]) => to > now - HOURS_MAX * HOUR_MS);
  const longest = outages.toSorted((a, b) => b[1] - b[0] - (a[1] - a[0])).slice(0, OUTAGES_MAX);
  return {
    since: Math.min(stored?.since ?? added.since, added.since),
    outages: outages.filter((outage) => longest.includes(outage)),
  };
}

/** The largest time that a Date can hold is 8.64e15. */
const isAmount = (value: unknown): value is number => typeof value === "number" && value >= 0 && value < 8e15;

/** Parses an hour's record. Returns undefined for a damaged record, which the next write replaces. */
export function parseHour(text = ""): Hour | undefined {
  const { hour, counts, bytes } = parseJsonObject(text) ?? {};
  const isValid = isAmount(hour) && isAmount(bytes) && isJsonObject(counts);
  return isValid && Object.values(counts).every(isAmount)
    ? { hour, counts: counts as Counts, bytes }
    : undefined;
}

/** Parses the uptime record. Returns undefined if it is damaged. */
export function parseUptime(text = ""): Uptime | undefined {
  const { since, outages } = parseJsonObject(text) ?? {};
  const isInterval = (it: unknown): it is Interval =>
    Array.isArray(it) && it.length === 2 && it.every(isAmount);
  return isAmount(since) && Array.isArray(outages) && outages.every(isInterval)
    ? { since, outages }
    : undefined;
}

/** Returns the histogram class of a duration. Durations up to a second are in class 0. */
export function toDurationClass(ms: number): number {
  const exact = Math.log(Math.max(1, ms / 1000)) / Math.log(DURATION_RATIO);
  return Math.min(DURATION_CLASS_MAX, Math.round(exact));
}

/** Returns the median of the counted durations, or undefined if there are none. */
export function computeMedianMs(counts: Counts = {}): number | undefined {
  const classes = Array.from({ length: DURATION_CLASS_MAX + 1 }, (_, at) => counts[at] ?? 0);
  let remaining = classes.reduce((sum, count) => sum + count) / 2;
  if (remaining === 0) return undefined;
  const medianClass = classes.findIndex((count) => {
    remaining -= count;
    return remaining <= 0;
  });
  return 1000 * DURATION_RATIO ** medianClass;
}

/** Returns the buckets of a period, oldest first. The last one is still in progress. */
export function* computeBuckets(
  { hours, since, outages, now }: ServiceActivity,
  period: Period,
): Steps<ActivityBucket[]> {
  const { buckets, bucketMs } = PERIODS[period];
  const sorted = hours.toSorted((a, b) => a.hour - b.hour);
  const all: ActivityBucket[] = [];
  for (let from = (Math.floor(now / bucketMs) - buckets + 1) * bucketMs; from <= now; from += bucketMs) {
    const to = from + bucketMs;
    const earlier = sorted.filter(({ hour }) => hour * HOUR_MS < to);
    const own = earlier.filter(({ hour }) => hour * HOUR_MS >= from);
    const isGap = own.length === 0 && (to <= since || outages.some(([a, b]) => a <= from && b >= to));
    all.push(
      isGap
        ? { from }
        : { from, counts: addCounts(own.map((it) => it.counts)), bytes: earlier.at(-1)?.bytes },
    );
    yield;
  }
  return all;
}

/** The name of the record in which `quorate registry backup` stores `{ time }`, in milliseconds since 1970. */
export const LAST_BACKUP = "backup";
export const ENDED_SESSIONS = "ended-sessions";
/** The zones and defaults of the last start (config/changed-defaults.ts). */
export const SERVED = "served";
/** The records that are no figures, so a copy of the registry keeps them. */
export const LASTING_RECORDS = [ENDED_SESSIONS, SERVED];

/** Returns the time of the last backup, or undefined for a missing or damaged record. */
export function parseBackupRecord(text = ""): number | undefined {
  const time = parseJsonObject(text)?.["time"];
  return isAmount(time) ? time : undefined;
}
