/**
 * Removes what was compacted bit by bit, with pauses (`--experimental-compaction-sleep-interval`), so that others are
 * served meanwhile.
 */
import type { Logger } from "../../lib/logger.ts";
import type { KeySpace } from "../state/mvcc/key-space.ts";

export interface CompactionMetrics {
  /** The event loop stood still for a part of it that was not the last. @param what Was gone through. */
  compactionPaused(what: "database" | "index", ms: number): void;
  /** @param ms Since it began, or since the one before it was done. */
  compactionFinished(ms: number): void;
}

export interface CompactionOptions {
  /** Removes some; whether there is more to do. */
  readonly slice: () => boolean;
  /** As it is now: a snapshot may put another one in its place. */
  readonly keySpace: () => Pick<KeySpace, "compactedCount" | "finishedCompactRevision" | "revision">;
  readonly sleepMs: number;
  readonly metrics: CompactionMetrics;
  readonly logger: Logger;
  /** What went wrong, which is a bug. */
  readonly failed: (error: unknown) => void;
}

export class Compaction {
  private readonly options: CompactionOptions;
  private readonly log: Logger;
  private timer: NodeJS.Timeout | undefined = undefined;
  private startedAt = 0;
  private waiting: { readonly revision: number; readonly resolve: () => void }[] = [];

  constructor(options: CompactionOptions) {
    this.options = options;
    this.log = options.logger.named("mvcc/kvstore_compaction.go");
  }

  /** There may be something to do: after a compaction, and at the start. */
  begin(): void {
    if (this.timer !== undefined) return;
    this.startedAt = performance.now();
    this.timer = setTimeout(() => this.go(), 0);
  }

  /** Resolves when what was compacted up to this revision is gone, or when it is not removed any more. */
  async done(revision: number): Promise<void> {
    if (this.timer === undefined) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.waiting.push({ revision, resolve });
    this.settle();
    await promise;
  }

  /** The next start goes on with what is left. */
  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    for (const { resolve } of this.waiting.splice(0)) resolve();
  }

  private go(): void {
    const { slice, keySpace, sleepMs, metrics, failed } = this.options;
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
      this.finished();
    } else if (isMore) {
      const what = keySpace().compactedCount > compactedCount ? "database" : "index";
      metrics.compactionPaused(what, performance.now() - startedAt);
    }
    this.settle();
    if (isMore) this.timer = setTimeout(() => this.go(), sleepMs);
    else this.stop();
  }

  private finished(): void {
    const { finishedCompactRevision, revision } = this.options.keySpace();
    const now = performance.now();
    this.log.info("finished scheduled compaction", {
      "compact-revision": finishedCompactRevision,
      took: `${(now - this.startedAt).toFixed(3)}ms`,
      "current-revision": revision,
    });
    this.options.metrics.compactionFinished(now - this.startedAt);
    this.startedAt = now;
  }

  private settle(): void {
    const { finishedCompactRevision } = this.options.keySpace();
    const isDone = ({ revision }: { readonly revision: number }): boolean =>
      revision <= finishedCompactRevision;
    const done = this.waiting.filter(isDone);
    if (done.length === 0) return;
    this.waiting = this.waiting.filter((each) => !isDone(each));
    for (const { resolve } of done) resolve();
  }
}
