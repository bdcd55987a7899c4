/** Proposes compactions on a schedule while this member is the leader. */

import type { Logger } from "#lib/log/logger.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { AutoCompaction } from "../config/v3-config.ts";
import { type CompactionPlan, compactionPlan } from "../replica/auto-compaction.ts";

export interface AutoCompactorOptions {
  readonly mode: AutoCompaction;
  readonly isLeader: () => boolean;
  readonly revision: () => number;
  /** @throws RpcError */
  readonly compact: (revision: number) => Promise<unknown>;
  readonly logger: Logger;
}

export class AutoCompactor {
  readonly #options: AutoCompactorOptions;
  readonly #plan: CompactionPlan;
  readonly #log: Logger;
  readonly #timer: NodeJS.Timeout;
  #isBusy = false;

  constructor(options: AutoCompactorOptions) {
    const { mode, logger, revision } = options;
    this.#options = options;
    this.#plan = compactionPlan(mode, performance.now(), revision());
    this.#log = logger.named("node/member/auto-compactor");
    this.#timer = setInterval(() => void this.#run(), this.#plan.intervalMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const { mode, isLeader, revision: current, compact } = this.#options;
    if (this.#isBusy) return;
    const startedAt = performance.now();
    const revision = this.#plan.poll(startedAt, current(), isLeader());
    if (revision === undefined) return;
    const retention =
      mode.mode === "periodic"
        ? { "compact-period": `${mode.periodMs / 1_000}s` }
        : { "revision-compaction-retention": mode.revisions };
    this.#isBusy = true;
    this.#log.info(`starting auto ${mode.mode} compaction`, { revision, ...retention });
    try {
      await unlessCompacted(compact(revision));
      this.#plan.done(performance.now(), revision);
      const took = `${(performance.now() - startedAt).toFixed(3)}ms`;
      this.#log.info(`completed auto ${mode.mode} compaction`, { revision, ...retention, took });
    } catch (error) {
      const retry = `${this.#plan.intervalMs / 1_000}s`;
      this.#log.warn(`failed auto ${mode.mode} compaction`, {
        revision,
        ...retention,
        "retry-interval": retry,
        error,
      });
    } finally {
      this.#isBusy = false;
    }
  }
}

/** Treats a revision that is already compacted as success. */
async function unlessCompacted(compacting: Promise<unknown>): Promise<void> {
  try {
    await compacting;
  } catch (error) {
    if (error !== RPC_ERRORS.compacted) throw error;
  }
}
