/** Knows which revisions the member's `--auto-compaction-retention` allows to be compacted. Pure. */
import type { AutoCompaction } from "#etcd/config/v3-config.ts";

/**
 * The compactable revision rises in this many steps per retention, because every compaction reads the whole database.
 */
const STEPS = 20;

/**
 * etcd compacts only once per period, so it keeps up to twice the history that was asked for. Revisions carry no time,
 * so the agent notes them as they pass, by its monotonic clock.
 */
export class RevisionHistory {
  readonly #retention: AutoCompaction | undefined;
  /** The oldest comes first. */
  #samples: readonly { readonly atMs: number; readonly revision: number }[] = [];

  /** @param retention Undefined if the member keeps all of its history. */
  constructor(retention: AutoCompaction | undefined) {
    this.#retention = retention;
  }

  /**
   * Records the member's current revision, and returns the highest revision that may be compacted, or 0.
   * @param nowMs A time at which the member had already reached this revision.
   */
  advance(nowMs: number, revision: number): number {
    const retention = this.#retention;
    if (retention === undefined) return 0;
    if (retention.mode === "revision") {
      const step = Math.ceil(retention.revisions / STEPS);
      return Math.max(0, Math.floor((revision - retention.revisions) / step) * step);
    }
    const newest = this.#samples.at(-1);
    if (newest === undefined || nowMs - newest.atMs >= retention.periodMs / STEPS)
      this.#samples = [...this.#samples, { atMs: nowMs, revision }];
    const expired = this.#samples.findLastIndex(({ atMs }) => nowMs - atMs >= retention.periodMs);
    if (expired < 0) return 0;
    this.#samples = this.#samples.slice(expired);
    return this.#samples[0]?.revision ?? 0;
  }
}
