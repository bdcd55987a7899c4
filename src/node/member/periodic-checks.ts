/** What a member looks at from time to time, most of it only while it leads. */

import type { Logger } from "../../lib/logger.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { V3Config } from "../config/v3-config.ts";
import { AutoCompactor } from "./auto-compactor.ts";
import type { CorruptionCheck } from "./corruption-check.ts";
import type { Downgrades } from "./downgrades.ts";
import type { Engine } from "./engine.ts";

export interface MonitorsOptions {
  readonly engine: Engine;
  readonly memberId: bigint;
  readonly config: V3Config;
  readonly check: CorruptionCheck;
  readonly downgrades: Downgrades;
  readonly logger: Logger;
}

export class Monitors {
  private readonly timers: NodeJS.Timeout[] = [];
  private readonly compactor: AutoCompactor | undefined;

  constructor(options: MonitorsOptions) {
    const { engine, memberId, config, check, downgrades, logger } = options;
    const log = logger.named("etcdserver/server.go");
    const isLeader = (): boolean => engine.isUp && engine.replica.leader === memberId;
    const { autoCompaction: mode, corruptCheckMs, compactHashCheckMs, downgradeCheckMs } = config;
    this.compactor =
      mode &&
      new AutoCompactor({
        mode,
        isLeader,
        revision: () => engine.replica.v3.kv.revision,
        compact: (revision) => engine.proposeV3("compaction", { revision, physical: false }),
        logger,
      });
    this.every(downgradeCheckMs, () => downgrades.look());
    this.every(compactHashCheckMs, () => (isLeader() ? check.ofCompactions() : Promise.resolve()));
    if (corruptCheckMs > 0) {
      log.info("enabled corruption checking", {
        "local-member-id": formatId(memberId),
        interval: `${corruptCheckMs / 1_000}s`,
      });
    }
    this.every(corruptCheckMs, async () => {
      if (!isLeader()) return;
      try {
        await check.periodic();
      } catch (error) {
        log.warn("failed to check hash KV", { error });
      }
    });
  }

  stop(): void {
    this.compactor?.stop();
    for (const timer of this.timers) clearInterval(timer);
  }

  /** @param ms 0: never. @param look Never rejects; while it has not ended, it is not begun again. */
  private every(ms: number, look: () => Promise<void>): void {
    if (ms <= 0) return;
    let isBusy = false;
    const run = async (): Promise<void> => {
      if (isBusy) return;
      isBusy = true;
      await look();
      isBusy = false;
    };
    this.timers.push(setInterval(() => void run(), ms));
  }
}
