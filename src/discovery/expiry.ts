/**
 * Deletes expired tokens in small batches, so that requests are not delayed. Collection may run late, because reads
 * check the expiry time themselves.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EnvironmentError } from "../lib/errors.ts";
import { logBug } from "../lib/log-bug.ts";
import type { Logger } from "../lib/logger.ts";
import type { Cluster } from "./cluster.ts";
import type { Store } from "./store.ts";

/** The number of clusters or tombstones per batch. Each takes well under a millisecond. */
const BATCH_SIZE = 50;

export interface CollectorOptions {
  readonly store: Pick<Store, "expired" | "forget">;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** The time between collections. 0 disables them. */
  readonly intervalMs: number;
  readonly logger: Logger;
  /** Replaces an expired cluster with its tombstone, and resolves when that is durable. */
  readonly retire: (cluster: Cluster) => Promise<void>;
}

export class ExpiryCollector {
  readonly #options: CollectorOptions;
  readonly #logger: Logger;
  readonly #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  #stopped = false;

  constructor(options: CollectorOptions) {
    this.#options = options;
    this.#logger = options.logger.named("discovery/gc");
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
    this.#stopped = true;
    clearInterval(this.#timer);
    await this.#running;
  }

  async #collect(): Promise<void> {
    const { store, now, retire } = this.#options;
    let [retired, forgotten] = [0, 0];
    try {
      while (!this.#stopped) {
        const batch = await store.expired(now(), BATCH_SIZE);
        if (batch.length === 0) break;
        await Promise.all(batch.map(retire));
        retired += batch.length;
        await nextTurn();
      }
      while (!this.#stopped) {
        const dropped = await store.forget(now(), BATCH_SIZE);
        forgotten += dropped;
        if (dropped < BATCH_SIZE) break;
        await nextTurn();
      }
    } catch (error) {
      if (!(error instanceof EnvironmentError)) logBug(this.#logger, "deletion of expired tokens", error);
      else if (!this.#stopped) this.#logger.warn("could not finish deleting expired tokens", { error });
    }
    if (retired + forgotten > 0) this.#logger.info("deleted expired tokens", { retired, forgotten });
  }
}
