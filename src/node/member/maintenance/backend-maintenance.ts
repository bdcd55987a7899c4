/** Background work on the v3 database: commits, compaction, watch delivery, hashes, snapshots and defragmentation. */

import type { Logger } from "pino";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Config } from "#etcd-core/config/v3-config.ts";
import { WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Steps } from "#lib/limits/steps.ts";
import type { DatabaseCopy, DatabaseOperations, KvHash } from "#node/api/v3/v3-node.ts";
import { withRpcErrors } from "#node/api/v3/with-rpc-errors.ts";
import type { Replica } from "#node/replica/replica.ts";
import { type CompactionMetrics, CompactionRunner } from "./compaction.ts";
import { DatabaseReads } from "./database-reads.ts";
import { KeyspaceHashes } from "./keyspace-hashes.ts";
import { PeerDatabases } from "./peer-databases.ts";

export interface BackendMaintenanceOptions {
  readonly replica: Replica;
  readonly config: Pick<
    V3Config,
    "batchIntervalMs" | "batchLimit" | "compactionBatchLimit" | "compactionSleepMs"
  >;
  readonly metrics: CompactionMetrics;
  /** Called with an error that must stop the member. */
  readonly failed: (error: unknown) => void;
  readonly logger: Logger;
}

export class BackendMaintenance implements DatabaseOperations {
  readonly watches: WatchHub;
  readonly hashes: KeyspaceHashes;
  readonly peerDatabases: PeerDatabases;
  readonly #options: BackendMaintenanceOptions;
  readonly #reads: DatabaseReads;
  readonly #commits: CommitSchedule;
  readonly #compaction: CompactionRunner;
  readonly #pump: WatchPump;
  readonly #log: Logger;
  #defragmentations = 0;

  constructor(options: BackendMaintenanceOptions) {
    const { replica, config, metrics, failed, logger } = options;
    this.#options = options;
    this.#log = logger.child({ caller: "node/member/maintenance/backend-maintenance" });
    this.watches = new WatchHub(replica.v3.kv);
    this.#reads = new DatabaseReads(() => replica.v3);
    this.hashes = new KeyspaceHashes(() => replica.v3, this.#reads, logger);
    this.peerDatabases = new PeerDatabases(logger);
    this.#commits = new CommitSchedule(config);
    this.#pump = new WatchPump(this.watches, failed);
    this.#compaction = new CompactionRunner({
      slice: () => {
        const isMore = replica.v3.kv.compactSlice(config.compactionBatchLimit);
        this.#commits.onChange(replica.v3.backend);
        return isMore;
      },
      keySpace: () => replica.v3.kv,
      sleepMs: config.compactionSleepMs,
      metrics,
      logger,
      failed,
    });
  }

  start(): void {
    void this.#watchBackend(this.#options.replica.v3);
    this.#pump.start();
    // Resume any compaction that the previous run left unfinished.
    this.#compaction.begin();
  }

  /** Call after entries were applied. */
  onApplied(): void {
    this.watches.flush();
    this.#commits.onChange(this.#options.replica.v3.backend);
  }

  /** Call when `revision` is compacted but not yet removed. `before` is the previous compact revision. */
  onCompacted(revision: number, before: number): void {
    this.#compaction.begin(this.hashes.onCompacted(revision, before));
  }

  /** Also waits for the compaction's hash, which etcd computes while it removes the revisions. */
  async waitCompacted(revision: number): Promise<void> {
    await Promise.all([this.#compaction.waitUntilDone(revision), this.hashes.latest]);
  }

  hash(signal?: AbortSignal): Promise<number> {
    return withRpcErrors(this.#reads.read((view) => view.hash(), signal));
  }

  async hashKv(revision: number, signal?: AbortSignal): Promise<KvHash> {
    const hash = await withRpcErrors(this.hashes.at(revision, signal));
    if (hash.type !== "hash") throw RPC_ERRORS[hash.type];
    // After a compaction to revision 0, a request for revision 0 gets that compaction's hash, as in etcd.
    const isCurrent = revision === 0 && this.hashes.compactionHashes[0]?.revision !== 0;
    return { ...hash, hashRevision: isCurrent ? hash.revision : revision };
  }

  snapshot(signal?: AbortSignal): Promise<DatabaseCopy> {
    // The copy is sent while it is still being written. The read keeps its view until it is complete.
    return new Promise((resolve, reject) => {
      withRpcErrors(this.#reads.read((view) => view.streamBboltFile(resolve), signal)).then(resolve, reject);
    });
  }

  get isDefragmenting(): boolean {
    return this.#defragmentations > 0;
  }

  async defragment(): Promise<void> {
    const { replica } = this.#options;
    const startedAt = performance.now();
    const before = { size: replica.v3.backend.size, inUse: replica.v3.backend.sizeInUse };
    this.#defragmentations += 1;
    this.#log.info("starting defragment");
    try {
      await withRpcErrors(replica.v3.backend.defragment());
    } finally {
      this.#defragmentations -= 1;
    }
    this.#log.info(
      {
        "current-db-size-bytes": replica.v3.backend.size,
        "current-db-size-bytes-diff": replica.v3.backend.size - before.size,
        "current-db-size-in-use-bytes": replica.v3.backend.sizeInUse,
        "current-db-size-in-use-bytes-diff": replica.v3.backend.sizeInUse - before.inUse,
        took: `${(performance.now() - startedAt).toFixed(3)}ms`,
      },
      "finished defragment",
    );
  }

  /** Call before a snapshot from the leader replaces the state. @returns A function to call afterwards. */
  prepareReplacement(): () => void {
    const { replica } = this.#options;
    const before = replica.v3;
    this.#commits.stop();
    this.peerDatabases.clear();
    return () => {
      const { v3 } = replica;
      this.watches.moveTo(v3.kv);
      void this.#watchBackend(v3);
      this.#compaction.begin();
      before.backend
        .close()
        .catch((error: unknown) => this.#log.warn({ error }, "failed to close the old database"));
    };
  }

  stop(): void {
    this.#reads.stop();
    this.#commits.stop();
    this.#compaction.stop();
    this.#pump.stop();
    this.peerDatabases.clear();
  }

  /** Never rejects. */
  async close(): Promise<void> {
    try {
      await this.#options.replica.v3.backend.close();
    } catch (error) {
      this.#log.error({ error }, "failed to close the database");
    }
  }

  async #watchBackend(v3: V3Machine): Promise<void> {
    const error = await v3.backend.failed;
    if (v3 === this.#options.replica.v3) this.#options.failed(error);
  }
}

type Limits = Pick<V3Config, "batchIntervalMs" | "batchLimit">;

/**
 * Commits the backend a while after the first change (`--backend-batch-interval`) or after many changes (`--backend-
 * batch-limit`). The WAL makes changes durable. A commit only shortens the replay after a restart.
 */
class CommitSchedule {
  readonly #limits: Limits;
  #timer: NodeJS.Timeout | undefined = undefined;

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Call whenever the backend may have changed. */
  onChange(backend: Backend): void {
    const { changes } = backend;
    if (changes >= this.#limits.batchLimit) this.#commit(backend);
    else if (changes > 0)
      this.#timer ??= setTimeout(() => this.#commit(backend), this.#limits.batchIntervalMs);
  }

  /** Cancels the scheduled commit. Call before the backend is replaced. */
  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #commit(backend: Backend): void {
    this.stop();
    backend.commit();
  }
}

/** Delivers past events to watchers that are behind. */
class WatchPump {
  readonly #hub: WatchHub;
  readonly #failed: (error: unknown) => void;
  #isRunning = false;
  #isStopped = false;

  /** @param failed Called when delivery throws, which is a bug. */
  constructor(hub: WatchHub, failed: (error: unknown) => void) {
    this.#hub = hub;
    this.#failed = failed;
  }

  start(): void {
    this.#hub.onBehind = () => this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#hub.onBehind = undefined;
  }

  /** Starts delivering in a later turn, so that a new watcher receives its "created" response first. */
  #schedule(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    ownLane.runLater(() => void ownLane.runInSlices(this.#deliverInSteps()));
  }

  *#deliverInSteps(): Steps<void> {
    try {
      for (let steps = this.#hub.catchUp(); !this.#isStopped; yield) {
        const step = steps.next();
        if (step.value === false) break;
        if (step.done === true) steps = this.#hub.catchUp();
      }
    } catch (error) {
      this.#failed(error);
    }
    this.#isRunning = false;
  }
}
