/** Proposes compactions on a schedule while this member is the leader. */

import type { AutoCompaction } from "#etcd/config/v3-config.ts";
import type { Logger } from "#lib/log/logger.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { type CompactionPlan, createCompactionPlan } from "../replica/auto-compaction.ts";
import { type Engine } from "./engine.ts";

export class AutoCompactor {
  readonly #engine: Engine;
  readonly #mode: AutoCompaction;
  readonly #plan: CompactionPlan;
  readonly #log: Logger;
  readonly #timer: NodeJS.Timeout;
  #isBusy = false;

  constructor(engine: Engine, mode: AutoCompaction, logger: Logger) {
    this.#engine = engine;
    this.#mode = mode;
    this.#plan = createCompactionPlan(mode, performance.now(), engine.machine.kv.revision);
    this.#log = logger.named("node/member/auto-compactor");
    this.#timer = setInterval(() => void this.#run(), this.#plan.intervalMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /** Proposes a compaction if one is due. Never rejects. */
  async #run(): Promise<void> {
    const engine = this.#engine;
    const mode = this.#mode;
    if (this.#isBusy) return;
    const startedAt = performance.now();
    const revision = this.#plan.poll(startedAt, engine.machine.kv.revision, engine.isUp && engine.isLeader);
    if (revision === undefined) return;
    const retention =
      mode.mode === "periodic"
        ? { "compact-period": `${mode.periodMs / 1_000}s` }
        : { "revision-compaction-retention": mode.revisions };
    this.#isBusy = true;
    this.#log.info(`starting auto ${mode.mode} compaction`, { revision, ...retention });
    try {
      await engine.propose("compaction", { revision, physical: false }).catch((error: unknown) => {
        // A client has already compacted that far.
        if (error !== RPC_ERRORS.compacted) throw error;
      });
      this.#plan.recordCompaction(performance.now(), revision);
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
