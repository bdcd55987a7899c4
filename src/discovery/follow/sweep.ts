/** Walks through the registry once a day, so that no token is left without looks, and none needs memory in between. */
import type { Logger } from "pino";
import { ownLane } from "#lib/limits/scheduler.ts";
import type { Registry } from "../registry/registry.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { logFailure } from "../service/log-failure.ts";

const INTERVAL_MS = 24 * 3_600_000;
const RETRY_MS = 5000;

/** Its times are from `performance.now`. The first walk is due at once. */
export class Sweep {
  readonly #registry: Pick<Registry, "readPage">;
  readonly #logger: Logger;
  readonly #stopping: AbortSignal;
  #cursor: string | undefined;
  #startedAt = 0;
  #dueAt = Number.NEGATIVE_INFINITY;
  #isReading = false;

  constructor(registry: Pick<Registry, "readPage">, logger: Logger, stopping: AbortSignal) {
    this.#registry = registry;
    this.#logger = logger;
    this.#stopping = stopping;
  }

  isDue(now: number): boolean {
    return now >= this.#dueAt;
  }

  /** Returns the next few tokens, or none if it is not time for them. Never rejects. */
  async readNext(now: number): Promise<readonly TokenCluster[]> {
    if (this.#isReading || !this.isDue(now)) return [];
    if (this.#cursor === undefined) this.#startedAt = now;
    this.#isReading = true;
    try {
      await ownLane.nextTurn();
      if (this.#stopping.aborted) return [];
      const page = await this.#registry.readPage({ state: "complete", limit: 1000, cursor: this.#cursor });
      this.#cursor = page.next;
      if (page.next === undefined) this.#dueAt = this.#startedAt + INTERVAL_MS;
      return page.clusters;
    } catch (error) {
      if (!this.#stopping.aborted) logFailure(this.#logger, "search for clusters to look at", error);
      this.#dueAt = now + RETRY_MS;
      return [];
    } finally {
      this.#isReading = false;
    }
  }
}
