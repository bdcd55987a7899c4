/**
 * Frees storage before tokens expire: automatically when the registry is short of space (../rules/storage/eviction.ts),
 * and in bulk at an operator's request (../rules/storage/purge.ts). Both read the registry a page at a time, so that
 * requests are not delayed.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EnvironmentError } from "#lib/errors.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";
import { addPurgeCounts, type PurgeCount, type PurgeResult } from "#wire/discovery/admin-api.ts";
import type { Registry, StatePage } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import { isPermanent, type TokenCluster, type Tombstone } from "../rules/cluster.ts";
import { isCluster } from "../rules/cluster-rules.ts";
import type { Caller } from "../rules/requests.ts";
import {
  classifyForEviction,
  EVICTED_KEPT_MS,
  EvictionPlan,
  toCandidate,
  toEvictionTombstone,
} from "../rules/storage/eviction.ts";
import { checkPurgeQuery, evaluatePurge, type PurgeQuery } from "../rules/storage/purge.ts";
import { forEachCharge } from "../rules/storage/stored-size.ts";
import type { EventLog } from "./event-log.ts";
import type { StorageLimit } from "./storage-limit.ts";

/**
 * How often to check for a shortage. The check only reads a few sums, and a flood can use up a small registry's
 * headroom in a second.
 */
const CHECK_INTERVAL_MS = 250;
/** The pause after a round, as a multiple of its duration. Eviction thus takes at most a fifth of the time. */
const PAUSE_FACTOR = 4;
/** One request of a purge reads this many pages. */
const PURGE_PAGES_MAX = 20;

export interface EvictorOptions {
  readonly registry: Registry;
  readonly storage: StorageLimit;
  readonly events: EventLog;
  readonly logger: Logger;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** Without this, only a call of `evict` starts a round. */
  readonly isAutomatic: boolean;
  /** Drops the tombstones that are due. */
  readonly collectExpired: () => Promise<void>;
}

export class Evictor {
  /** The evictions by this front end since its start. */
  readonly evicted = { tokens: 0, tombstones: 0 };
  readonly #options: EvictorOptions;
  readonly #logger: Logger;
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: EvictorOptions) {
    this.#options = options;
    this.#logger = options.logger.named("discovery/service/evictor");
    if (options.isAutomatic) this.#scheduleCheck(CHECK_INTERVAL_MS);
  }

  /**
   * Starts a round if space is short, or joins the running round. Never rejects, since the next round retries any
   * failure.
   */
  evict(): Promise<void> {
    this.#running ??= this.#evict().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** Stops after the current page. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await this.#running;
  }

  /**
   * Deletes the matches in the next part of the registry, and leaves no tombstones.
   * @param caller If undefined, this is a dry run that only counts what it would delete.
   * @throws RefusedError bad_parameter, bad_cursor.
   */
  async purge(query: PurgeQuery, cursor: string | undefined, caller?: Caller): Promise<PurgeResult> {
    checkPurgeQuery(query);
    const { registry, events, now, collectExpired } = this.#options;
    const counts = new Map<string, PurgeCount>();
    const count = (state: TokenCluster | Tombstone, isKept: boolean): void => {
      const { network } = toCandidate(state, registry.usage.keepsHistory, now());
      let bytes = 0;
      forEachCharge(state, registry.usage.keepsHistory, (_, charge) => {
        bytes += charge;
      });
      const none = { network, tokens: 0, permanent: 0, tombstones: 0, protected: 0, bytes: 0 };
      const field = isCluster(state) ? "tokens" : "tombstones";
      const permanent = isCluster(state) && isPermanent(state) ? 1 : 0;
      addPurgeCounts(counts, [
        isKept ? { ...none, protected: 1 } : { ...none, [field]: 1, permanent, bytes },
      ]);
    };
    const isChosen = (state: TokenCluster | Tombstone): boolean =>
      evaluatePurge(state, query, now()) === "deleted";
    let next = cursor;
    for (let pages = 0; pages < PURGE_PAGES_MAX; pages++) {
      // Wait for a turn in the lane. Otherwise several purges would each read a page in every turn of the event loop.
      await ownLane.nextTurn();
      const page = await registry.scan(next);
      for (const state of page.states) if (evaluatePurge(state, query, now()) === "kept") count(state, true);
      const chosen = page.states.filter(isChosen);
      for (const state of caller === undefined ? chosen : await this.#delete(page, chosen, isChosen, 0)) {
        count(state, false);
        if (caller !== undefined && isCluster(state))
          events.logForcedDeletion("token deleted", state, caller);
      }
      next = page.next;
      if (next === undefined) break;
    }
    if (caller !== undefined) await collectExpired();
    return { networks: [...counts.values()], next };
  }

  #scheduleCheck(ms: number): void {
    if (this.#isStopped) return;
    this.#timer = setTimeout(() => {
      const startedAt = performance.now();
      void this.evict().then(() =>
        this.#scheduleCheck(Math.max(CHECK_INTERVAL_MS, PAUSE_FACTOR * (performance.now() - startedAt))),
      );
    }, ms).unref();
  }

  async #evict(): Promise<void> {
    const { registry, storage } = this.#options;
    if (storage.shortage === 0) return;
    const before = { ...this.evicted };
    try {
      // The lock keeps several front ends from each freeing the whole shortage.
      await registry.runHousekeeping(() => this.#runRound());
    } catch (error) {
      if (!(error instanceof EnvironmentError)) logBug(this.#logger, "eviction", error);
      else if (!this.#isStopped && !isOutage(error))
        this.#logger.warn("could not finish evicting tokens", { error });
    }
    const tokens = this.evicted.tokens - before.tokens;
    const tombstones = this.evicted.tombstones - before.tombstones;
    if (tokens + tombstones === 0) return;
    this.#logger.warn(
      "the registry is running out of storage, so tokens were evicted from the networks that use the most; see `quorate token networks`",
      { tokens, tombstones },
    );
  }

  async #runRound(): Promise<void> {
    const { registry, storage, events, now } = this.#options;
    const { keepsHistory } = registry.usage;
    const plan = new EvictionPlan();
    for await (const { states } of this.#readPages())
      for (const state of states) plan.count(toCandidate(state, keepsHistory, now()));
    if (!(await ownLane.runInSlices(plan.decide(storage.shortage, storage.ordinaryBytes)))) return;
    const isUnchanged = (stored: TokenCluster, seen: TokenCluster): boolean => {
      const standing = classifyForEviction(stored, now());
      return standing !== "protected" && standing === classifyForEviction(seen, now());
    };
    for await (const page of this.#readPages()) {
      const chosen = page.states.filter((state) => plan.take(toCandidate(state, keepsHistory, now())));
      for (const state of await this.#delete(page, chosen, isUnchanged, EVICTED_KEPT_MS)) {
        this.evicted[isCluster(state) ? "tokens" : "tombstones"]++;
        if (isCluster(state)) events.logForcedDeletion("token evicted", state);
      }
    }
  }

  async *#readPages(): AsyncGenerator<StatePage> {
    let cursor: string | undefined;
    while (!this.#isStopped) {
      const page = await this.#options.registry.scan(cursor);
      yield page;
      cursor = page.next;
      if (cursor === undefined) return;
      await nextTurn();
    }
  }

  /**
   * Deletes the chosen tokens and tombstones of a page, and returns those that were deleted.
   * @param isStillChosen Runs inside the compare-and-swap, because a member may have registered since the page was
   * read.
   * @param keptMs The lifetime of the new tombstones.
   */
  async #delete(
    page: StatePage,
    chosen: readonly (TokenCluster | Tombstone)[],
    isStillChosen: (stored: TokenCluster, seen: TokenCluster) => boolean,
    keptMs: number,
  ): Promise<readonly (TokenCluster | Tombstone)[]> {
    const { registry, now } = this.#options;
    const forgotten = await page.forget(chosen.filter((state): state is Tombstone => !isCluster(state)));
    const updates = chosen.filter(isCluster).map((seen) =>
      registry.update<TokenCluster | undefined>(seen.token, (stored) => {
        if (!isCluster(stored) || stored.createdIndex !== seen.createdIndex || !isStillChosen(stored, seen))
          return { result: undefined };
        return { result: stored, states: [toEvictionTombstone(stored, now(), keptMs)], events: 1 };
      }),
    );
    return [...forgotten, ...(await Promise.all(updates)).flatMap(({ result }) => result ?? [])];
  }
}
