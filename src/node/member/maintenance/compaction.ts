/**
 * Removes compacted revisions in batches. Requests are served in the pauses between batches
 * (`--compaction-sleep-interval`).
 */

import type { Logger } from "pino";
import type { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";

/**
 * After this many batches, a compaction waits for its hash before it continues. Running both would leave requests
 * little time on a shared core, and SQLite's log would have to keep every deletion until the hash is finished.
 */
const BATCHES_BESIDE_HASH = 20;

export interface CompactionMetrics {
  /** Records how long a batch other than the last one blocked the event loop. */
  compactionPaused(phase: "database" | "index", ms: number): void;
  /** @param ms The time since the compaction started, or since the previous one finished. */
  compactionFinished(ms: number): void;
}

export interface CompactionOptions {
  /** Removes one batch. @returns Whether more work remains. */
  readonly slice: () => boolean;
  /** Returns the current keyspace, which a snapshot may replace. */
  readonly keySpace: () => Pick<KeySpace, "compactedCount" | "finishedCompactRevision" | "revision">;
  readonly sleepMs: number;
  readonly metrics: CompactionMetrics;
  readonly logger: Logger;
  /** Called when a batch throws, which is a bug. */
  readonly failed: (error: unknown) => void;
}

export class CompactionRunner {
  readonly #options: CompactionOptions;
  readonly #log: Logger;
  /** The timer of the current or next batch. It is undefined while the runner is idle. */
  #timer: NodeJS.Timeout | undefined = undefined;
  #startedAt = 0;
  /** The number of batches since the runner was last idle. */
  #batches = 0;
  #hashed: Promise<void> | undefined = undefined;
  #waiting: { readonly revision: number; readonly resolve: () => void }[] = [];

  constructor(options: CompactionOptions) {
    this.#options = options;
    this.#log = options.logger.child({ caller: "node/member/maintenance/compaction" });
  }

  /**
   * Starts removing revisions. Call at start-up and after each compaction request.
   * @param hashed Resolves when the compaction's hash is finished. A busy runner ignores it, so that a series of
   * compactions cannot postpone the removal forever.
   */
  begin(hashed?: Promise<void>): void {
    if (this.#timer !== undefined) return;
    this.#startedAt = performance.now();
    this.#batches = 0;
    this.#hashed = hashed;
    this.#timer = setTimeout(() => this.#runBatch(), 0);
  }

  /** Resolves when the revisions compacted up to `revision` are removed, or when removal stops. */
  async waitUntilDone(revision: number): Promise<void> {
    if (this.#timer === undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#waiting.push({ revision, resolve });
    this.#settle();
    await promise;
  }

  /** Stops removal. The next start resumes it. */
  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    for (const { resolve } of this.#waiting.splice(0)) resolve();
  }

  #runBatch(): void {
    const { slice, keySpace, metrics, failed } = this.#options;
    const { finishedCompactRevision: before, compactedCount } = keySpace();
    const startedAt = performance.now();
    let isMore: boolean;
    try {
      isMore = slice();
    } catch (error) {
      failed(error);
      return;
    }
    if (keySpace().finishedCompactRevision > before) {
      this.#onFinished();
    } else if (isMore) {
      const phase = keySpace().compactedCount > compactedCount ? "database" : "index";
      metrics.compactionPaused(phase, performance.now() - startedAt);
    }
    this.#settle();
    this.#batches += 1;
    if (!isMore) this.stop();
    else if (this.#batches === BATCHES_BESIDE_HASH) void this.#scheduleAfterHash();
    else this.#schedule();
  }

  #schedule(): void {
    this.#timer = setTimeout(() => this.#runBatch(), this.#options.sleepMs);
  }

  async #scheduleAfterHash(): Promise<void> {
    const timer = this.#timer;
    await this.#hashed;
    // The runner may have been stopped in the meantime.
    if (this.#timer === timer) this.#schedule();
  }

  #onFinished(): void {
    const { finishedCompactRevision, revision } = this.#options.keySpace();
    const now = performance.now();
    this.#log.info(
      {
        "compact-revision": finishedCompactRevision,
        took: `${(now - this.#startedAt).toFixed(3)}ms`,
        "current-revision": revision,
      },
      "finished scheduled compaction",
    );
    this.#options.metrics.compactionFinished(now - this.#startedAt);
    this.#startedAt = now;
  }

  #settle(): void {
    const { finishedCompactRevision } = this.#options.keySpace();
    const isDone = ({ revision }: { readonly revision: number }): boolean =>
      revision <= finishedCompactRevision;
    const done = this.#waiting.filter(isDone);
    if (done.length === 0) return;
    this.#waiting = this.#waiting.filter((each) => !isDone(each));
    for (const { resolve } of done) resolve();
  }
}
