/**
 * Frees storage before tokens expire: by eviction when the registry is nearly full, and in bulk at an operator's request
 * (../rules/admin/purge.ts). A private service evicts nothing, and only drops the contents of its tombstones.
 * All of these work a page at a time, so that requests are not delayed.
 */

import type { Logger } from "pino";
import {
  addPurgeCounts,
  type PurgeCount,
  type PurgeResult,
  sumPurgeCounts,
} from "#discovery-api/messages/admin-api.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { logBug } from "#lib/log/log-bug.ts";
import type { Registry, StatePage } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import { checkPurgeQuery, evaluatePurge, type PurgeQuery } from "../rules/admin/purge.ts";
import { isPermanent, type TokenCluster, type TokenRecord, type Tombstone } from "../rules/cluster.ts";
import { computeFootprint, isStranger } from "../rules/footprint.ts";
import type { Caller } from "../rules/requests.ts";
import { isCluster, toTombstone } from "../rules/token-state.ts";
import type { EventLog } from "./event-log.ts";
import { type StorageLimit, sumBytes } from "./storage-limit.ts";

/** Eviction starts when this part of the room is used, and goes on until only the second part is. */
const EVICT_ABOVE = 3 / 4;
const EVICT_UNTIL = 2 / 3;
/** The heaviest network loses up to this many tokens in one commit. Then the networks are compared again. */
const STEP_TOKENS = 25;
/** How long an evicted token's tombstone is kept. It only serves to explain the error, so this can be short. */
const EVICTED_KEPT_MS = 3_600_000;
/** The check for a shortage only reads two sums, and a flood can use up a small registry's headroom in a second. */
const CHECK_INTERVAL_MS = 250;
/** The pause after a round, as a multiple of its duration. It is longer if the round has found nothing to evict. */
const PAUSE_FACTORS = { useful: 4, useless: 30 };
const LOG_INTERVAL_MS = 10_000;
/** The contents of a token that was deleted more recently are dropped last, because the mistake may not be known yet. */
const RECENT_DELETION_MS = 24 * 3_600_000;
/** One request of a purge reads this many pages. */
const PURGE_PAGES_MAX = 20;
/** It reads no further page once it has this many silent clusters to look at. */
const PURGE_LOOKS_MAX = 50;

export interface EvictorOptions {
  readonly registry: Registry;
  readonly storage: StorageLimit;
  readonly events: EventLog;
  readonly logger: Logger;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** Without this, only a call of `evict` starts a round. */
  readonly isAutomatic: boolean;
  /** If set, as on a private service, nothing is evicted. */
  readonly trustsClients: boolean;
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
  readonly #stopping = new AbortController();
  /** Set once no tombstone has contents, so that a registry that stays full is not searched again and again. */
  #hasDroppedAll = false;
  /** The evictions that the log has reported, and when it last did so. */
  #logged = { tokens: 0, tombstones: 0, at: Number.NEGATIVE_INFINITY };

  constructor(options: EvictorOptions) {
    this.#options = options;
    this.#logger = options.logger.child({ caller: "discovery/service/evictor" });
    if (options.isAutomatic) this.#scheduleCheck(CHECK_INTERVAL_MS);
  }

  /** Whether a deleted token's tombstone may keep its contents. */
  get hasRoomForContents(): boolean {
    return this.#options.trustsClients && this.#options.storage.warning === undefined;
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
    this.#stopping.abort();
    clearTimeout(this.#timer);
    await this.#running;
    this.#logEvictions();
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
    const count = (state: TokenRecord, isKept: boolean): void => {
      const footprint = computeFootprint(state);
      const { network } = footprint;
      const none = { network, tokens: 0, permanent: 0, tombstones: 0, protected: 0, bytes: 0 };
      const field = isCluster(state) ? "tokens" : "tombstones";
      const permanent = isCluster(state) && isPermanent(state) ? 1 : 0;
      addPurgeCounts(counts, [
        isKept ? { ...none, protected: 1 } : { ...none, [field]: 1, permanent, bytes: sumBytes(footprint) },
      ]);
    };
    const isChosen = (state: TokenRecord): boolean => evaluatePurge(state, query, now()) === "deleted";
    let next = cursor;
    // After a silent week, the service only looks once a day, so it might not know of a cluster that has come back since.
    const watcher = caller === undefined || query.silentForMs === undefined ? undefined : query.watcher;
    const silent: TokenCluster[] = [];
    for (let pages = 0; pages < PURGE_PAGES_MAX && silent.length < PURGE_LOOKS_MAX; pages++) {
      // Wait for a turn in the lane. Otherwise several purges would each read a page in every turn of the event loop.
      await ownLane.nextTurn();
      const page = await registry.scan(next);
      for (const state of page.states) if (evaluatePurge(state, query, now()) === "kept") count(state, true);
      const chosen = page.states.filter(isChosen);
      if (watcher !== undefined) silent.push(...chosen.filter(isCluster));
      else
        for (const state of caller === undefined ? chosen : await this.#delete(page, chosen, isChosen, 0))
          count(state, false);
      next = page.next;
      if (next === undefined) break;
    }
    if (watcher !== undefined) await Promise.all(silent.map(({ token }) => watcher.lookNow(token)));
    for (const state of await this.#deleteClusters(silent, isChosen, 0)) count(state, false);
    const networks = [...counts.values()];
    if (caller === undefined) return { networks, next };
    const { tokens, permanent, tombstones } = sumPurgeCounts(networks);
    if (tokens + tombstones > 0)
      events.write("tokens purged", undefined, caller, { tokens, permanent, tombstones });
    await collectExpired();
    return { networks, next };
  }

  #scheduleCheck(ms: number): void {
    if (this.#stopping.signal.aborted) return;
    this.#timer = setTimeout(() => void this.#check(), ms).unref();
  }

  async #check(): Promise<void> {
    const startedAt = performance.now();
    const before = this.evicted.tokens + this.evicted.tombstones;
    await this.evict();
    const factor =
      PAUSE_FACTORS[this.evicted.tokens + this.evicted.tombstones > before ? "useful" : "useless"];
    this.#scheduleCheck(Math.max(CHECK_INTERVAL_MS, factor * (performance.now() - startedAt)));
  }

  async #evict(): Promise<void> {
    const { total, protected: inHalf } = this.#getShortages();
    if (this.hasRoomForContents) this.#hasDroppedAll = false;
    try {
      if (this.#options.trustsClients && !this.hasRoomForContents && !this.#hasDroppedAll)
        await this.#options.registry.runHousekeeping(() => this.#dropContents());
      // All front ends see the same shortage. Without the lock, each would evict enough tokens to cover all of it.
      if (total > 0 || inHalf > 0) await this.#options.registry.runHousekeeping(() => this.#runRound());
    } catch (error) {
      if (!(error instanceof EnvironmentError)) logBug(this.#logger, "eviction", error);
      else if (!this.#stopping.signal.aborted && !isOutage(error))
        this.#logger.warn({ error }, "could not finish evicting tokens");
    }
    if (performance.now() - this.#logged.at >= LOG_INTERVAL_MS) this.#logEvictions();
  }

  async #dropContents(): Promise<void> {
    const { registry, now } = this.#options;
    let tombstones = 0;
    for (const deletedBefore of [now() - RECENT_DELETION_MS, Number.POSITIVE_INFINITY]) {
      const isChosen = (state: TokenRecord | undefined): state is Tombstone =>
        state?.kind === "tombstone" && state.contents !== undefined && state.at < deletedBefore;
      const drop = ({ token }: Tombstone): Promise<unknown> =>
        registry.update(token, (stored) => ({
          result: undefined,
          states: isChosen(stored) ? [{ ...stored, contents: undefined }] : [],
        }));
      let cursor: string | undefined;
      do {
        await ownLane.nextTurn();
        if (this.#stopping.signal.aborted) return;
        const page = await registry.scan(cursor);
        tombstones += (await Promise.all(page.states.filter(isChosen).map(drop))).length;
        cursor = page.next;
      } while (cursor !== undefined);
      if (this.hasRoomForContents) break;
    }
    this.#hasDroppedAll = !this.hasRoomForContents;
    if (tombstones > 0)
      this.#logger.warn({ tombstones }, "storage is short, so some deleted tokens can no longer be restored");
  }

  #logEvictions(): void {
    const tokens = this.evicted.tokens - this.#logged.tokens;
    const tombstones = this.evicted.tombstones - this.#logged.tombstones;
    if (tokens + tombstones === 0) return;
    this.#logged = { ...this.evicted, at: performance.now() };
    this.#logger.warn(
      { tokens, tombstones },
      "the registry is running out of storage, so tokens were evicted from the networks that use the most; see `quorate token networks`",
    );
  }

  /** Returns the bytes to free in the whole registry, and in the half for signed and permanent tokens. */
  #getShortages(): { total: number; protected: number } {
    const { registry, storage, trustsClients } = this.#options;
    // After its start, a front end adds up all tokens. Until it is done, the wrong network could look the largest.
    if (trustsClients || registry.usage.isCounting) return { total: 0, protected: 0 };
    const { total } = registry.usage.sums;
    const { strangersLimit, protectedLimit } = storage.ownSizes;
    const getShortage = (used: number, room: number): number =>
      used > room * EVICT_ABOVE ? used - room * EVICT_UNTIL : 0;
    return {
      total: getShortage(sumBytes(total), strangersLimit),
      protected: getShortage(total.protectedBytes, protectedLimit),
    };
  }

  async #runRound(): Promise<void> {
    const { registry, storage, now } = this.#options;
    const { smallNetwork } = storage.ownSizes;
    const shortages = this.#getShortages();
    // A network weighs only its base bytes, because anybody with a token's URL can add to its extra bytes.
    const heavy: { network: string; weight: number; protectedBytes: number }[] = [];
    for (const [network, { baseBytes: weight, protectedBytes }] of registry.usage.sums.networks)
      if (weight > smallNetwork && isStranger(network) && (shortages.total > 0 || protectedBytes > 0))
        heavy.push({ network, weight, protectedBytes });
    if (heavy.length === 0) return;
    const { signal } = this.#stopping;
    const readOldest = await registry.openEvictable(new Set(heavy.map((it) => it.network)), now(), signal);
    const isUnprotected = (state: TokenRecord): boolean => computeFootprint(state).protectedUntil <= now();

    while (heavy.length > 0 && (shortages.total > 0 || shortages.protected > 0) && !signal.aborted) {
      await ownLane.nextTurn();
      const heaviest = heavy.reduce((most, each) => (each.weight > most.weight ? each : most));
      const page = await readOldest(heaviest.network, STEP_TOKENS);
      const chosen = (page?.states ?? []).filter((state) => {
        const footprint = computeFootprint(state);
        const helps = shortages.total > 0 || (shortages.protected > 0 && footprint.protectedBytes > 0);
        // A custom or signed token may have been created again by somebody else since it was listed.
        const isEvictable = footprint.network === heaviest.network && isUnprotected(state);
        // Signed and permanent tokens may be protected, and still count towards a network's weight. To make up for them, we
        // would evict all its open tokens, even the newest, which may be in use. So open tokens get a higher floor.
        const floor = smallNetwork + (footprint.protectedBytes > 0 ? 0 : heaviest.protectedBytes);
        if (!helps || !isEvictable || heaviest.weight <= floor) return false;
        heaviest.weight -= footprint.baseBytes;
        heaviest.protectedBytes -= footprint.protectedBytes;
        shortages.total -= sumBytes(footprint);
        shortages.protected -= footprint.protectedBytes;
        return true;
      });
      if (page === undefined || heaviest.weight <= smallNetwork) heavy.splice(heavy.indexOf(heaviest), 1);
      for (const state of page ? await this.#delete(page, chosen, isUnprotected, EVICTED_KEPT_MS) : [])
        this.evicted[isCluster(state) ? "tokens" : "tombstones"]++;
    }
  }

  /**
   * Deletes the chosen tokens and tombstones of a page, and returns those that were deleted.
   * @param isStillChosen Runs inside the compare-and-swap, because the token may have changed since the page was read.
   * @param keptMs The lifetime of the new tombstones.
   */
  async #delete(
    page: StatePage,
    chosen: readonly TokenRecord[],
    isStillChosen: (stored: TokenCluster) => boolean,
    keptMs: number,
  ): Promise<readonly TokenRecord[]> {
    const forgotten = await page.forget(chosen.filter((state): state is Tombstone => !isCluster(state)));
    return [...forgotten, ...(await this.#deleteClusters(chosen.filter(isCluster), isStillChosen, keptMs))];
  }

  async #deleteClusters(
    chosen: readonly TokenCluster[],
    isStillChosen: (stored: TokenCluster) => boolean,
    keptMs: number,
  ): Promise<readonly TokenCluster[]> {
    const { registry, now } = this.#options;
    const updates = chosen.map((seen) =>
      registry.update<TokenCluster | undefined>(seen.token, (stored) => {
        if (!isCluster(stored) || stored.createdIndex !== seen.createdIndex || !isStillChosen(stored))
          return { result: undefined };
        return { result: stored, states: [toEvictionTombstone(stored, now(), keptMs)], events: 1 };
      }),
    );
    return (await Promise.all(updates)).flatMap(({ result }) => result ?? []);
  }
}

/** An evicted token counts as expired, so that a signed token's cluster can create it again with its next report. */
function toEvictionTombstone(cluster: TokenCluster, now: number, keptMs: number): Tombstone {
  return { ...toTombstone(cluster, "expired", now, keptMs), isEvicted: true };
}
