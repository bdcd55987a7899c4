/**
 * Deletes expired tokens in small batches, so that requests are not delayed. Collection may run late, because reads
 * check the expiry time themselves. Only DNS secondaries depend on it: they keep a token until its deletion raises the
 * zone's serial.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import { EnvironmentError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { ExpiredTokens, Registry } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import type { TokenCluster } from "../rules/cluster.ts";

/** The number of clusters or tombstones per batch. Deleting one takes well under a millisecond. */
const BATCH_SIZE = 50;
/**
 * A collection logs this many tokens one by one, and the rest only in its summary. After a long outage or a flood,
 * hundreds of thousands can expire at once.
 */
const LOGGED_TOKENS_MAX = 1000;
/** How often `collectPromptly` looks for expired tokens. */
const CHECK_INTERVAL_MS = 1000;
/** Its pause after a collection that left tokens behind, so that a full disk does not cause a warning every second. */
const RETRY_INTERVAL_MS = 30_000;

export interface CollectorOptions {
  readonly registry: Pick<Registry, "runHousekeeping">;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** The time between collections. 0 disables them. */
  readonly intervalMs: number;
  readonly batchSize?: number | undefined;
  readonly logger: Logger;
  /** Replaces an expired cluster with its tombstone, and resolves when that is durable. */
  readonly deleteExpired: (cluster: TokenCluster, isLogged: boolean) => Promise<void>;
}

export class ExpiryCollector {
  readonly #options: CollectorOptions;
  readonly #logger: Logger;
  readonly #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  readonly #stopping = new AbortController();

  constructor(options: CollectorOptions) {
    this.#options = options;
    this.#logger = options.logger.child({ caller: "discovery/service/expiry" });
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

  /** Also starts a collection whenever a token has expired, until `stop` is called. Never rejects. */
  async collectPromptly(registry: Pick<Registry, "hasExpired">): Promise<void> {
    const { signal } = this.#stopping;
    // The regular collections log why the store cannot be read.
    const hasExpired = (now: number): Promise<boolean> => registry.hasExpired(now).catch(() => false);
    let pauseMs = CHECK_INTERVAL_MS;
    while (await sleep(pauseMs, true, { signal, ref: false }).catch(() => false)) {
      const now = this.#options.now();
      pauseMs = CHECK_INTERVAL_MS;
      if (!(await hasExpired(now)) || signal.aborted) continue;
      await this.collect();
      if (!signal.aborted && (await hasExpired(now))) pauseMs = RETRY_INTERVAL_MS;
    }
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
        await Promise.all(
          batch.map((cluster, at) => deleteExpired(cluster, deleted + at < LOGGED_TOKENS_MAX)),
        );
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
        this.#logger.warn({ error }, "could not finish deleting expired tokens");
    }
    const skipped = deleted > LOGGED_TOKENS_MAX ? deleted - LOGGED_TOKENS_MAX : undefined;
    if (deleted + forgotten > 0) this.#logger.info({ deleted, forgotten, skipped }, "deleted expired tokens");
  }
}
