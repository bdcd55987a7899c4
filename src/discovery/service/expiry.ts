/**
 * Deletes expired tokens in small batches, so that requests are not delayed. Collection may run late, because reads
 * check the expiry time themselves.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EnvironmentError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { ExpiredTokens, Registry } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import type { TokenCluster } from "../rules/cluster.ts";

/** The number of clusters or tombstones per batch. Deleting one takes well under a millisecond. */
const BATCH_SIZE = 50;

export interface CollectorOptions {
  readonly registry: Pick<Registry, "runHousekeeping">;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** The time between collections. 0 disables them. */
  readonly intervalMs: number;
  readonly batchSize?: number | undefined;
  readonly logger: Logger;
  /** Replaces an expired cluster with its tombstone, and resolves when that is durable. */
  readonly deleteExpired: (cluster: TokenCluster) => Promise<void>;
}

export class ExpiryCollector {
  readonly #options: CollectorOptions;
  readonly #logger: Logger;
  readonly #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  readonly #stopping = new AbortController();

  constructor(options: CollectorOptions) {
    this.#options = options;
    this.#logger = options.logger.named("discovery/service/expiry");
    if (options.intervalMs > 0) {
      this.#timer = setInterval(() => void this.collect(), options.intervalMs);
      this.#timer.unref();
    }
  }

  /** Starts a collection or joins the running one. Never rejects, since the next collection retries any failure. */
  collect(): Promise<void> {
    this.#running ??= this.#collect().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** Stops after the current batch. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    clearInterval(this.#timer);
    await this.#running;
  }

  async #collect(): Promise<void> {
    const { registry, now, deleteExpired, batchSize = BATCH_SIZE } = this.#options;
    const stopped = this.#stopping.signal;
    let deleted = 0;
    let forgotten = 0;
    const sweep = async (tokens: ExpiredTokens): Promise<void> => {
      while (!stopped.aborted) {
        const batch = await tokens.listExpired(now(), batchSize);
        if (batch.length === 0) break;
        await Promise.all(batch.map(deleteExpired));
        deleted += batch.length;
        await nextTurn();
      }
      while (!stopped.aborted) {
        const dropped = await tokens.forget(now(), batchSize);
        forgotten += dropped;
        if (dropped < batchSize) break;
        await nextTurn();
      }
    };
    try {
      await registry.runHousekeeping(sweep);
    } catch (error) {
      if (!(error instanceof EnvironmentError)) logBug(this.#logger, "deletion of expired tokens", error);
      else if (!stopped.aborted && !isOutage(error))
        this.#logger.warn("could not finish deleting expired tokens", { error });
    }
    if (deleted + forgotten > 0) this.#logger.info("deleted expired tokens", { deleted, forgotten });
  }
}
