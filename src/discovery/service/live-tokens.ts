/** Reads the registry with expiry applied. Every result is durable, and every read can throw an EnvironmentError. */

import type { Logger } from "pino";
import { EnvironmentError } from "#lib/errors.ts";
import { FairSlots, type Slot } from "#lib/limits/fair-slots.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { ExpiryClock, type ExpiryClockOptions } from "#lib/time/expiry-clock.ts";
import type { ChangeListener, SyncListeners } from "../registry/change-listeners.ts";
import type { RegistryVersion } from "../registry/journal.ts";
import type { ClusterPage, Freshness, Registry } from "../registry/registry.ts";
import type { OnDamaged, StoreStats } from "../registry/store.ts";
import { assessCluster } from "../rules/admin/fleet.ts";
import { hasWords } from "../rules/admin/search-words.ts";
import { getClusterState, type Token, type TokenCluster, type Tombstone } from "../rules/cluster.ts";
import { getDnsLabel } from "../rules/dns/dns-label.ts";
import { isHashedLabel, normalizeDomain, plainLabelToToken } from "../rules/dns/domain-name.ts";
import { isFollowable } from "../rules/follow/known-members.ts";
import { estimateBytes } from "../rules/footprint.ts";
import { hashToken } from "../rules/hash-token.ts";
import { listOpenRefusals } from "../rules/registration/refused-registrations.ts";
import type { TokenQuery } from "../rules/requests.ts";
import type { Rules } from "../rules/rule-inputs.ts";
import { applyExpiry, isCluster, isExpired } from "../rules/token-state.ts";

/** `index` belongs to this token. Indexes of different tokens cannot be compared. */
export type TokenLookup =
  | { readonly type: "live"; readonly cluster: TokenCluster; readonly index: number }
  | { readonly type: "gone"; readonly tombstone: Tombstone; readonly index: number }
  | { readonly type: "unknown"; readonly tombstone?: never; readonly index: number };

/** One step of a search ends after this many reads or bytes, even without a match. */
const READS_MAX = 50;
const READ_BYTES_MAX = 16 * 1024 * 1024;
/** Further searches wait, because each one holds that many bytes and a page of the store. */
const SEARCHES_MAX = 2;
/** A request that waits for its turn may keep a cluster of up to this size, which its charge in the memory budget covers. */
const KEPT_BYTES_MAX = 8 * 1024;

export class LiveTokens {
  readonly #registry: Registry;
  readonly #rules: Rules;
  readonly #clock: ExpiryClock;
  readonly #stopping: AbortSignal;
  /** All searches count as one network, which gets half of the slots. */
  readonly #searches = new FairSlots(2 * SEARCHES_MAX);

  constructor(registry: Registry, rules: Rules, clock: ExpiryClock, stopping: AbortSignal) {
    this.#registry = registry;
    this.#rules = rules;
    this.#clock = clock;
    this.#stopping = stopping;
  }

  /**
   * The position of the whole registry, which is also its SOA serial. It grows with every change. Never give it to a
   * client as the index for a long poll.
   */
  get index(): number {
    return this.#registry.index;
  }

  /** The index for responses that have not read a token. Every future event of every token has a higher index. */
  get baseIndex(): number {
    return this.#registry.baseIndex;
  }

  /** Returns the time against which expiry is checked, in milliseconds since 1970. */
  now(): number {
    return this.#clock.read().earliest;
  }

  async find(token: Token, freshness: Freshness = "current"): Promise<TokenLookup> {
    const { state: stored, index } = await this.#registry.read(token, freshness);
    const state = applyExpiry(this.#rules, stored, this.now());
    if (state === undefined) return { type: "unknown", index };
    return isCluster(state)
      ? { type: "live", cluster: state, index }
      : { type: "gone", tombstone: state, index };
  }

  /** Like `find`, but a live cluster is returned in the request's turn, so that rendering it delays no other client. */
  async findInTurn(token: Token, slot: Slot): Promise<TokenLookup> {
    const found = await this.find(token);
    if (found.type !== "live" || slot.takeTurn()) return found;
    // Thousands of waiting requests could each keep their own copy of a large cluster, so it is read again instead.
    if (estimateBytes(found.cluster) > KEPT_BYTES_MAX) return this.findAgainInTurn(token, slot);
    await slot.nextTurn();
    return found;
  }

  /** Waits for the request's turn, and reads a token that an earlier `find` has brought up to date. */
  async findAgainInTurn(token: Token, slot: Slot): Promise<TokenLookup> {
    await slot.nextTurn();
    return this.find(token, "watched");
  }

  /** Finds the cluster for a DNS label (see `getDnsLabel`). */
  async findByLabel(label: string): Promise<TokenCluster | undefined> {
    const lower = label.toLowerCase();
    const token = isHashedLabel(lower)
      ? await this.#registry.findTokenByLabel(lower)
      : plainLabelToToken(lower);
    const cluster = await this.findLive(token, "dns");
    return cluster !== undefined && getDnsLabel(cluster) === lower ? cluster : undefined;
  }

  /**
   * Finds the cluster that owns a domain.
   * @param domain Lower case, without a trailing dot.
   */
  async findByDomain(domain: string): Promise<TokenCluster | undefined> {
    return this.findLive(await this.#registry.findDomainOwner(domain), "dns");
  }

  /** Returns whether a cluster owns a subdomain of `domain`. Such a cluster never expires. */
  hasDomainBelow(domain: string): Promise<boolean> {
    return this.#registry.hasDomainBelow(domain);
  }

  /** See `Registry.readVersion`. */
  readVersion(onDamaged: OnDamaged): Promise<RegistryVersion> {
    return this.#registry.readVersion(onDamaged);
  }

  /** Searches a bounded part of the registry. No filter has an index, because every index would slow down `/new`. */
  async list(query: TokenQuery): Promise<ClusterPage> {
    if (!this.#searches.tryTake("")) await new Promise<void>((resolve) => this.#searches.wait("", resolve));
    return this.#search(query).finally(() => this.#searches.release(""));
  }

  async #search(query: TokenQuery): Promise<ClusterPage> {
    const { earliest, latest } = this.#clock.read();
    const clusters: TokenCluster[] = [];
    let next = query.cursor;
    let bytes = 0;
    for (let reads = 0; reads < READS_MAX && bytes < READ_BYTES_MAX; reads++) {
      // A search may outlast the service, and must then report a shutdown instead of a closed store.
      checkNotStopping(this.#stopping);
      const page = await this.#registry.readPage({ ...query, cursor: next });
      for (const cluster of page.clusters) {
        bytes += estimateBytes(cluster);
        if (!isExpired(cluster, earliest) && matchesQuery(cluster, query, latest)) clusters.push(cluster);
        if (clusters.length === query.limit)
          return { clusters, next: this.#registry.getCursorAfter(cluster) };
      }
      next = page.next;
      if (next === undefined) break;
      // The store may be synchronous, and registrations must not wait for a search.
      await ownLane.nextTurn();
    }
    return { clusters, next };
  }

  /**
   * Calls the listener after a change has become visible to reads and before this front end acknowledges it.
   * @returns a function that unsubscribes.
   */
  onChange(listener: ChangeListener, sync?: SyncListeners): () => void {
    return this.#registry.listeners.add(listener, sync);
  }

  /**
   * Checks that this front end is ready for traffic.
   * @throws EnvironmentError if it cannot return current data, so that traffic should go to another front end.
   */
  checkReady(): void {
    checkNotStopping(this.#stopping);
    this.#registry.checkReady();
  }

  /** Returns the registry's counts, which include expired tokens until they are swept. */
  stats(): Promise<StoreStats> {
    return this.#registry.stats();
  }

  /** Finds a live cluster, using the cache. The result may lack the latest changes of other front ends. */
  async findLive(
    token: Token | undefined,
    freshness: Freshness = "watched",
  ): Promise<TokenCluster | undefined> {
    const found = token === undefined ? undefined : await this.find(token, freshness);
    return found?.type === "live" ? found.cluster : undefined;
  }
}

/** @throws EnvironmentError stopping. */
export function checkNotStopping({ aborted }: AbortSignal): void {
  if (aborted)
    throw new EnvironmentError("stopping", "the service is stopping", { advice: "try again in a moment" });
}

function matchesQuery(cluster: TokenCluster, query: TokenQuery, now: number): boolean {
  const { label, createdBy, domain, state, hash, refused, olderThanMs, newerThanMs } = query;
  const ageMs = now - cluster.createdAt;
  return (
    (label === undefined || label === cluster.settings.label) &&
    (createdBy === undefined || createdBy === cluster.createdBy) &&
    (domain === undefined ||
      (cluster.settings.domain !== undefined && normalizeDomain(domain) === cluster.settings.domain)) &&
    (state === undefined || state === getState(cluster, query, now)) &&
    (olderThanMs === undefined || ageMs >= olderThanMs) &&
    (newerThanMs === undefined || ageMs < newerThanMs) &&
    (refused !== true || listOpenRefusals(cluster, now).length > 0) &&
    hasWords(cluster, query.words ?? []) &&
    (hash === undefined || hash === hashToken(cluster.token))
  );
}

const TOLERANCE_MS = 60_000;
/** A clock jump must last this long before it can expire any token. Tokens live for days, so the delay does no harm. */
const JUMP_SETTLES_MS = 3_600_000;

/** The clock by which tokens expire. */
export function createTokenClock(
  times: Pick<ExpiryClockOptions, "systemNow" | "monotonicNow" | "savedTime">,
  logger: Logger,
): ExpiryClock {
  const onJump = (differenceMs: number, isDowntime: boolean): void => {
    const fields = { "difference-ms": differenceMs, "wait-ms": JUMP_SETTLES_MS };
    if (isDowntime)
      logger.info(
        fields,
        "tokens that expired during the downtime are kept for another hour, in case the clock is wrong",
      );
    else
      logger.warn(
        fields,
        "the system clock jumped; token expiry ignores the jump until the new time proves stable",
      );
  };
  return new ExpiryClock({ ...times, toleranceMs: TOLERANCE_MS, settlesMs: JUMP_SETTLES_MS, onJump });
}

/** Returns the kind of state that the query asks for. A search reads every token, so it avoids the judge where it can. */
function getState(cluster: TokenCluster, { state, watcher }: TokenQuery, now: number): TokenQuery["state"] {
  if (state === "waiting" || state === "complete") return getClusterState(cluster);
  if (isFollowable(cluster) && cluster.observation === undefined) return "unobserved";
  return assessCluster(cluster, now, watcher)?.state;
}
