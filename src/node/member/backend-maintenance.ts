/** Background work on the v3 database: commits, compaction, watch delivery, hashes, snapshots and defragmentation. */

import type { Logger } from "../../lib/logger.ts";
import type { V3Config } from "../config/v3-config.ts";
import type { Replica } from "../replica/replica.ts";
import { WatchHub } from "../state/mvcc/watch-hub.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import { CommitSchedule } from "./commit-schedule.ts";
import { Compaction, type CompactionMetrics } from "./compaction.ts";
import { DatabaseReads } from "./database-reads.ts";
import { KeyspaceHashes } from "./keyspace-hashes.ts";
import { PeerDatabases } from "./peer-databases.ts";
import { WatchPump } from "./watch-pump.ts";

export interface UpkeepOptions {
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

export class Upkeep {
  readonly watches: WatchHub;
  readonly reads: DatabaseReads;
  readonly hashes: KeyspaceHashes;
  readonly peerDatabases: PeerDatabases;
  private readonly options: UpkeepOptions;
  private readonly commits: CommitSchedule;
  private readonly compaction: Compaction;
  private readonly pump: WatchPump;
  private readonly log: Logger;

  constructor(options: UpkeepOptions) {
    const { replica, config, metrics, failed, logger } = options;
    this.options = options;
    this.log = logger.named("etcdserver/backend.go");
    this.watches = new WatchHub(replica.v3.kv);
    this.reads = new DatabaseReads(() => replica.v3);
    this.hashes = new KeyspaceHashes(() => replica.v3, this.reads, logger);
    this.peerDatabases = new PeerDatabases(logger);
    this.commits = new CommitSchedule({ intervalMs: config.batchIntervalMs, limit: config.batchLimit });
    this.pump = new WatchPump(this.watches, failed);
    this.compaction = new Compaction({
      slice: () => {
        const isMore = replica.compactSlice(config.compactionBatchLimit);
        this.commits.changed(replica.v3.backend);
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
    void this.watchBackend(this.options.replica.v3);
    this.pump.start();
    // Resume any compaction that the previous run left unfinished.
    this.compaction.begin();
  }

  /** Call after entries were applied. */
  applied(): void {
    this.pump.applied();
    this.commits.changed(this.options.replica.v3.backend);
  }

  /** Call when `revision` is compacted but not yet removed. `before` is the previous compact revision. */
  compacted(revision: number, before: number): void {
    void this.hashes.compacted(revision, before);
    this.compaction.begin();
  }

  compactionDone(revision: number): Promise<void> {
    return this.compaction.done(revision);
  }

  makeDurable(): Promise<unknown> {
    return this.options.replica.v3.backend.makeDurable();
  }

  /** Call before a snapshot from the leader replaces the state. @returns A function to call afterwards. */
  replacing(): () => void {
    const { replica } = this.options;
    const before = replica.v3;
    this.commits.stop();
    this.peerDatabases.clear();
    return () => {
      const { v3 } = replica;
      this.watches.moveTo(v3.kv);
      void this.watchBackend(v3);
      this.compaction.begin();
      before.backend
        .close()
        .catch((error: unknown) => this.log.warn("failed to close the old database", { error }));
    };
  }

  stop(): void {
    this.reads.stop();
    this.commits.stop();
    this.compaction.stop();
    this.pump.stop();
    this.peerDatabases.clear();
  }

  /** Never rejects. */
  async close(): Promise<void> {
    try {
      await this.options.replica.v3.backend.close();
    } catch (error) {
      this.log.error("failed to close the database", { error });
    }
  }

  private async watchBackend(v3: V3Machine): Promise<void> {
    const error = await v3.backend.failed;
    if (v3 === this.options.replica.v3) this.options.failed(error);
  }
}
