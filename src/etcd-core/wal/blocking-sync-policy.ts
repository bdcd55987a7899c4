/**
 * Decides whether a flush may block the main thread, which saves two switches between threads. Blocking only pays off
 * during a run of small flushes, when a single client sends one write after another to a fast disk. Pure: callers pass
 * monotonic milliseconds.
 *
 * If the disk stalls during such a run, the member is blocked for one sync. Later flushes use the thread pool again.
 */

/** A flush with more entries ends the run. A follower that is slightly behind gets two at a time. */
const ENTRIES_MAX = 2;
/** A longer pause between two flushes ends the run. */
const PAUSE_MS_MAX = 20;
/** Flushes may block once the run is this many flushes long. */
const RUN_LENGTH = 16;
/** Flushes may block only while the mean duration of about the last RUN_LENGTH flushes is within this limit. */
const MEAN_MS_MAX = 2.5;

export class BlockingSyncPolicy {
  #length = 0;
  #meanMs = 0;
  #endedAt = Number.NEGATIVE_INFINITY;

  /** Call before each flush. Returns whether the flush may block. @param entries The number of entries in the flush. */
  begin(entries: number, now: number): boolean {
    const isInRun = entries <= ENTRIES_MAX && now - this.#endedAt <= PAUSE_MS_MAX;
    this.#length = isInRun ? this.#length + 1 : 0;
    return this.#length >= RUN_LENGTH && this.#meanMs <= MEAN_MS_MAX;
  }

  /** Ends the run, because other clients would have to wait for the disk. */
  interrupt(): void {
    this.#length = 0;
  }

  /** Call after each flush, whether or not it blocked. */
  end(startedAt: number, now: number): void {
    this.#endedAt = now;
    this.#meanMs += (now - startedAt - this.#meanMs) / RUN_LENGTH;
  }
}
