/** Starts and stops a member's timers. Most of the tasks run only on the leader. */

import type { Logger } from "pino";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { AutoCompaction } from "#etcd-core/config/v3-config.ts";
import { type CompactionPlan, createCompactionPlan } from "../replica/auto-compaction.ts";
import type { Engine } from "./engine.ts";
import { getElectionTicks, speedUpFirstElection } from "./first-election.ts";
import type { Services } from "./services.ts";

/** How often old WAL segments and snapshots are removed (etcd purgeFileInterval). */
const PURGE_MS = 30_000;

export class BackgroundTasks {
  readonly #engine: Engine;
  readonly #timers: NodeJS.Timeout[] = [];
  readonly #stopped = new AbortController();
  readonly #compactor: AutoCompactor | undefined;

  constructor(engine: Engine, { corruptionCheck, downgrades }: Services, config: NodeConfig, logger: Logger) {
    const { memberId } = engine;
    const { autoCompaction: mode, corruptCheckMs, compactHashCheckMs, downgradeCheckMs } = config.v3;
    const log = logger.child({ caller: "node/member/background-tasks" });
    this.#engine = engine;
    void engine.ready.then(() => downgrades.warnIfEnabled());
    void speedUpFirstElection({
      engine,
      memberId,
      electionTicks: getElectionTicks(config),
      mayAdvance: config.initialElectionTickAdvance,
      isActive: (id) => engine.transport.activeSince(id) !== undefined,
      signal: this.#stopped.signal,
    });
    this.#timers.push(setInterval(() => engine.purge(config.maxWals, config.maxSnapshots), PURGE_MS));
    this.#compactor = mode && new AutoCompactor(engine, mode, logger);
    this.#repeatOnLeader(downgradeCheckMs, () => downgrades.cancelIfComplete());
    this.#repeatOnLeader(compactHashCheckMs, () => corruptionCheck.compareCompactionHashes());
    if (corruptCheckMs > 0) {
      log.info(
        { "local-member-id": formatId(memberId), interval: `${corruptCheckMs / 1_000}s` },
        "enabled corruption checking",
      );
    }
    this.#repeatOnLeader(corruptCheckMs, () =>
      corruptionCheck
        .compareCurrentHashes()
        .catch((error: unknown) => log.warn({ error }, "failed to check hash KV")),
    );
  }

  stop(): void {
    this.#stopped.abort();
    this.#compactor?.stop();
    for (const timer of this.#timers) clearInterval(timer);
  }

  /** Runs `task`, which must not reject, every `ms` without overlap. An interval of 0 disables it. */
  #repeatOnLeader(ms: number, task: () => Promise<void>): void {
    if (ms <= 0) return;
    let isBusy = false;
    const run = async (): Promise<void> => {
      if (isBusy || !this.#engine.isUp || !this.#engine.isLeader) return;
      isBusy = true;
      await task();
      isBusy = false;
    };
    this.#timers.push(setInterval(() => void run(), ms));
  }
}

/** Proposes compactions on a schedule while this member is the leader. */
class AutoCompactor {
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
    this.#log = logger.child({ caller: "node/member/background-tasks" });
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
    this.#log.info({ revision, ...retention }, `starting auto ${mode.mode} compaction`);
    try {
      await engine.propose("compaction", { revision: BigInt(revision) }).catch((error: unknown) => {
        // A client has already compacted that far.
        if (error !== RPC_ERRORS.compacted) throw error;
      });
      this.#plan.recordCompaction(performance.now(), revision);
      const took = `${(performance.now() - startedAt).toFixed(3)}ms`;
      this.#log.info({ revision, ...retention, took }, `completed auto ${mode.mode} compaction`);
    } catch (error) {
      const retry = `${this.#plan.intervalMs / 1_000}s`;
      this.#log.warn(
        { revision, ...retention, "retry-interval": retry, error },
        `failed auto ${mode.mode} compaction`,
      );
    } finally {
      this.#isBusy = false;
    }
  }
}
