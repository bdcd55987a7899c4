/**
 * Decides when the leader compacts, and to which revision (`--auto-compaction-mode`, `--auto-compaction-retention`).
 * Source: etcd `server/etcdserver/api/v3compactor/{periodic,revision}.go`. Pure.
 */
import type { AutoCompaction } from "#etcd-core/config/v3-config.ts";

const HOUR_MS = 3_600_000;
const REVISION_MS = 300_000;
/** How many times the revision is sampled between two compactions. */
const SAMPLES = 10;

export interface CompactionPlan {
  /** How often to call `poll`. */
  readonly intervalMs: number;
  /** Returns the revision to compact now, if any. */
  poll(now: number, revision: number, isLeader: boolean): number | undefined;
  /** Records that the revision from `poll` was compacted. */
  recordCompaction(now: number, revision: number): void;
}

/**
 * Creates the plan for the configured mode. All times are monotonic milliseconds.
 * @param revision The current revision.
 */
export function createCompactionPlan(options: AutoCompaction, now: number, revision: number): CompactionPlan {
  return options.mode === "periodic"
    ? new PeriodicPlan(options.periodMs, now, revision)
    : new RevisionPlan(options.revisions);
}

/** Compacts to the revision of one period ago. Runs once per period, but at least hourly. */
class PeriodicPlan implements CompactionPlan {
  readonly intervalMs: number;
  readonly #samplesMax: number;
  readonly #compactMs: number;
  #waitMs: number;
  /** The sampled revisions, oldest first. */
  #samples: readonly number[];
  #doneAt: number;
  #doneRevision = 0;

  constructor(periodMs: number, now: number, revision: number) {
    this.#compactMs = Math.min(periodMs, HOUR_MS);
    this.intervalMs = this.#compactMs / SAMPLES;
    this.#samplesMax = Math.trunc(periodMs / this.intervalMs) + 1;
    this.#waitMs = periodMs;
    this.#doneAt = now;
    this.#samples = [revision];
  }

  poll(now: number, revision: number, isLeader: boolean): number | undefined {
    const [oldest = 0] = this.#samples;
    this.#samples = [...this.#samples, revision].slice(-this.#samplesMax);
    if (!isLeader || now - this.#doneAt < this.#waitMs || oldest === this.#doneRevision) return undefined;
    this.#waitMs = this.#compactMs;
    return oldest;
  }

  recordCompaction(now: number, revision: number): void {
    this.#doneAt = now;
    this.#doneRevision = revision;
  }
}

/** Keeps a fixed number of revisions. */
class RevisionPlan implements CompactionPlan {
  readonly intervalMs = REVISION_MS;
  readonly #kept: number;
  #doneRevision = 0;

  constructor(kept: number) {
    this.#kept = kept;
  }

  poll(_now: number, revision: number, isLeader: boolean): number | undefined {
    const next = revision - this.#kept;
    return !isLeader || next <= 0 || next === this.#doneRevision ? undefined : next;
  }

  recordCompaction(_now: number, revision: number): void {
    this.#doneRevision = revision;
  }
}
