/**
 * Which revision goes by itself, and when: of a leader (`--auto-compaction-mode`, `--auto-compaction-retention`). Source:
 * etcd `server/etcdserver/api/v3compactor/{periodic,revision}.go`.
 */
import type { AutoCompaction } from "../config/v3-config.ts";

const HOUR_MS = 3_600_000;
const REVISION_MS = 300_000;
/** Revisions are noted so often in a period. */
const NOTES = 10;

export interface CompactionPlan {
  /** Between two looks. */
  readonly intervalMs: number;
  /** @returns What may be compacted now; undefined: nothing. */
  look(now: number, revision: number, isLeader: boolean): number | undefined;
  /** What `look` gave is compacted. */
  done(now: number, revision: number): void;
}

/** @param now Monotonic milliseconds, as everywhere here. @param revision The current one. */
export function compactionPlan(options: AutoCompaction, now: number, revision: number): CompactionPlan {
  return options.mode === "periodic"
    ? new Periodic(options.periodMs, now, revision)
    : new ByRevision(options.revisions);
}

/** To the revision of a period ago: once a period, and once an hour where that is longer. */
class Periodic implements CompactionPlan {
  readonly intervalMs: number;
  readonly #notesMax: number;
  readonly #compactMs: number;
  #waitMs: number;
  /** Revisions of the last looks, oldest first. */
  #notes: readonly number[];
  #doneAt: number;
  #doneRevision = 0;

  constructor(periodMs: number, now: number, revision: number) {
    this.#compactMs = Math.min(periodMs, HOUR_MS);
    this.intervalMs = this.#compactMs / NOTES;
    this.#notesMax = Math.trunc(periodMs / this.intervalMs) + 1;
    this.#waitMs = periodMs;
    this.#doneAt = now;
    this.#notes = [revision];
  }

  look(now: number, revision: number, isLeader: boolean): number | undefined {
    const [oldest = 0] = this.#notes;
    this.#notes = [...this.#notes, revision].slice(-this.#notesMax);
    if (!isLeader || now - this.#doneAt < this.#waitMs || oldest === this.#doneRevision) return undefined;
    this.#waitMs = this.#compactMs;
    return oldest;
  }

  done(now: number, revision: number): void {
    this.#doneAt = now;
    this.#doneRevision = revision;
  }
}

/** All but the last so many revisions. */
class ByRevision implements CompactionPlan {
  readonly intervalMs = REVISION_MS;
  readonly #kept: number;
  #doneRevision = 0;

  constructor(kept: number) {
    this.#kept = kept;
  }

  look(_now: number, revision: number, isLeader: boolean): number | undefined {
    const next = revision - this.#kept;
    return !isLeader || next <= 0 || next === this.#doneRevision ? undefined : next;
  }

  done(_now: number, revision: number): void {
    this.#doneRevision = revision;
  }
}
