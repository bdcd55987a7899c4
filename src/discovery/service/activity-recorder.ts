/**
 * Periodically adds this front end's new counts to the activity records in the registry. Requests only increment
 * counters in memory, and a front end whose counters have not changed writes nothing.
 */

import type { Logger } from "pino";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Steps } from "#lib/limits/steps.ts";
import type { Registry } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import {
  type ActivityBucket,
  addCounts,
  addHour,
  addUptime,
  type Counts,
  computeBuckets,
  HOUR_MS,
  HOURS_MAX,
  type Hour,
  LAST_BACKUP,
  type Period,
  parseBackupRecord,
  parseHour,
  parseUptime,
  type ServiceActivity,
  type Uptime,
} from "../rules/admin/activity.ts";
import type { StorageState } from "./storage-limit.ts";

/** Every front end stores the time twice a minute. A longer pause than this is an outage. */
const PAUSE_MS_MAX = 90_000;
/** A change in storage use below this fraction of the limit does not cause a write by itself. */
const STORAGE_SHARE_MIN = 0.005;
const UPTIME = "uptime";

export class ActivityRecorder {
  readonly #registry: Pick<Registry, "readActivity" | "changeActivity">;
  readonly #storage: () => StorageState;
  readonly #now: () => number;
  readonly #logger: Logger;
  readonly #sources: (() => Counts)[] = [];
  /** The additions that are not stored yet, by the name of their record. */
  readonly #unsaved = new Map<string, Hour>();
  #unsavedUptime: Uptime | undefined;
  #sampled: Counts = {};
  #sampledBytes = Number.NEGATIVE_INFINITY;
  #aliveAt = 0;
  #isClosed = false;
  /** Reads and writes run one at a time. Otherwise a read could count an addition twice, as stored and as unsaved. */
  #queue: Promise<unknown> = Promise.resolve();

  /** @param now Returns the system's time in milliseconds since 1970. */
  constructor(registry: Registry, storage: () => StorageState, now: () => number, logger: Logger) {
    this.#registry = registry;
    this.#storage = storage;
    this.#now = now;
    this.#logger = logger;
    this.#unsavedUptime = { since: now(), outages: [] };
  }

  /**
   * Adds a source of counters.
   * @param source Returns totals since the start of this process.
   */
  include(source: () => Counts): void {
    this.#sources.push(source);
  }

  /**
   * Records an outage if the previous heartbeat is too old. Call this after storing the time.
   * @param previous The time that was stored last, by any front end.
   */
  async recordHeartbeat(previous: number | undefined): Promise<void> {
    // This front end's own last write also counts, because another front end's clock may be behind.
    const from = Math.max(previous ?? Number.POSITIVE_INFINITY, this.#aliveAt);
    const now = this.#now();
    this.#aliveAt = now;
    if (now - from <= PAUSE_MS_MAX) return;
    this.#unsavedUptime = addUptime(this.#unsavedUptime, { since: now, outages: [[from, now]] }, now);
    await this.save();
  }

  /** Stores the unsaved counts. Never rejects. After a failure, the next call stores the rest. */
  save(): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#isClosed) return;
      this.#sample();
      const uptime = this.#unsavedUptime;
      if (uptime !== undefined)
        await this.#registry.changeActivity(UPTIME, (text) =>
          addUptime(parseUptime(text), uptime, this.#now()),
        );
      if (this.#unsavedUptime === uptime) this.#unsavedUptime = undefined;
      for (const [name, hour] of this.#unsaved) await this.#saveHour(name, hour);
    }).catch((error: unknown) => {
      if (!isOutage(error)) this.#logger.warn({ error }, "could not store the activity in the registry");
    });
  }

  async close(): Promise<void> {
    await this.save();
    this.#isClosed = true;
  }

  /** Returns the figures of all front ends, including those that this one has not stored yet. @throws EnvironmentError */
  read(): Promise<ServiceActivity> {
    return this.#enqueue(async () => {
      const records = await this.#registry.readActivity();
      const now = this.#now();
      this.#sample();
      const uptime = this.#unsavedUptime ?? { since: now, outages: [] };
      const hours = await ownLane.runInSlices(parseHours(records.values()));
      return {
        ...addUptime(parseUptime(records.get(UPTIME)), uptime, now),
        hours: [...hours, ...this.#unsaved.values()],
        lastBackupAt: parseBackupRecord(records.get(LAST_BACKUP)),
        now,
      };
    });
  }

  /** Like `read`, but also adds up the figures for a chart of the period. */
  async readPeriod(period: Period): Promise<{ activity: ServiceActivity; buckets: ActivityBucket[] }> {
    const activity = await this.read();
    return { activity, buckets: await ownLane.runInSlices(computeBuckets(activity, period)) };
  }

  async #saveHour(name: string, hour: Hour): Promise<void> {
    let wasSent = false;
    try {
      await this.#registry.changeActivity(name, (text) => {
        wasSent = true;
        return addHour(parseHour(text), hour);
      });
      this.#unsaved.delete(name);
    } catch (error) {
      // A write whose response was lost may have been applied, so drop the counts rather than risk adding them twice.
      if (wasSent && isOutage(error)) this.#unsaved.delete(name);
      throw error;
    }
  }

  #sample(): void {
    const before = this.#sampled;
    const totals = addCounts(this.#sources.map((source) => source()));
    const growth = Object.entries(totals).map(([name, total = 0]) => ({
      [name]: Math.max(0, total - (before[name as keyof Counts] ?? 0)),
    }));
    const counts = addCounts(growth);
    const { limit, free } = this.#storage();
    const bytes = Math.max(0, limit - free);
    const isIdle = Object.keys(counts).length === 0;
    if (isIdle && Math.abs(bytes - this.#sampledBytes) <= limit * STORAGE_SHARE_MIN) return;
    this.#sampled = totals;
    this.#sampledBytes = bytes;
    const hour = Math.floor(this.#now() / HOUR_MS);
    const name = String(hour % HOURS_MAX);
    this.#unsaved.set(name, addHour(this.#unsaved.get(name), { hour, counts, bytes }));
  }

  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }
}

function* parseHours(records: Iterable<string>): Steps<Hour[]> {
  const hours: (Hour | undefined)[] = [];
  for (const text of records) {
    hours.push(parseHour(text));
    yield;
  }
  return hours.filter((hour) => hour !== undefined);
}
