/**
 * The discovery service, which connects the rules (cluster-rules.ts) to a store. Writes are decided on the newest
 * state, including staged changes, while reads see only durable state. Every result, even a refusal, waits until the
 * state it was based on is durable.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { customAlphabet } from "nanoid";
import { EnvironmentError, RefusedError } from "../lib/errors.ts";
import { ExpiryClock } from "../lib/expiry-clock.ts";
import { logBug } from "../lib/log-bug.ts";
import { type Logger, silentLogger } from "../lib/logger.ts";
import { throttledLog } from "../lib/throttled-log.ts";
import { timerMs } from "../lib/timer-ms.ts";
import type { Cluster, MemberId, Token } from "./cluster.ts";
import {
  createCluster,
  createCustomCluster,
  deletionOf,
  isCluster,
  isExpired,
  type Moment,
  markResponseLost,
  type RegistrationPlan,
  type Rules,
  refuseGone,
  registerMember,
  removeMember,
  stateAt,
  type TokenState,
  tombstoneOf,
} from "./cluster-rules.ts";
import type {
  ClusterChange,
  Discovery,
  Registration,
  TokenLookup,
  WaitOutcome,
  WaitRequest,
} from "./discovery-port.ts";
import { labelOfToken, tokenOfLabel } from "./domain-name.ts";
import { ExpiryCollector } from "./expiry.ts";
import { GroupCommit } from "./group-commit.ts";
import { answerFromHistory } from "./poll-answer.ts";
import { refuse } from "./refusal.ts";
import { RefusalLog, type RefusedRegistration } from "./refusal-log.ts";
import { RegistrationLimit } from "./registration-limit.ts";
import type { CreateRequest, RegisterRequest } from "./requests.ts";
import type { Change, Store, StoreStats } from "./store.ts";
import { TokenCache, type TokenEntry } from "./token-cache.ts";
import { tokenHash } from "./token-hash.ts";
import { TokenWaiters } from "./token-waiters.ts";
import { warningsOf } from "./warnings.ts";

export interface DiscoveryOptions {
  readonly store: Store;
  /** Milliseconds since 1970. Default: the system's clock. */
  readonly now?: () => number;
  /** Milliseconds on a clock that never jumps. Default: `performance.now`. */
  readonly monotonicNow?: () => number;
  /** Returns a unique token. Default: 128 cryptographically random bits. */
  readonly mintToken?: () => Token;
  /** Default: a week. */
  readonly tokenTtlMs?: number;
  /** Default: 100. */
  readonly maxSize?: number;
  /** Domains that clusters may own, including subdomains. Default: none. */
  readonly allowedDomains?: readonly string[];
  /** New members per client and hour. Default: 0, which means no limit. */
  readonly registrationLimit?: number;
  /** The most open long polls. Beyond this number, the oldest ends without an event. Default: 100,000. */
  readonly maxWaits?: number;
  /** How often to delete expired tokens. 0 disables it. Default: 5 minutes. */
  readonly gcIntervalMs?: number;
  readonly logger?: Logger;
}

const WEEK_MS = 7 * 24 * 3_600_000;
/** The number of clusters that `all` reads at a time. */
const PAGE_CLUSTERS = 200;
/** How often the trusted time is stored. After a crash, the next start continues from the stored time. */
const SAVE_TIME_INTERVAL_MS = 30_000;
const CLOCK_TOLERANCE_MS = 60_000;
/** Tokens live for days, so a clock jump must last an hour before it can expire any. */
const CLOCK_JUMP_SETTLES_MS = 3_600_000;

const mintHex = customAlphabet("0123456789abcdef", 32);

/** @throws EnvironmentError when the store cannot be read. */
export async function createDiscovery(options: DiscoveryOptions): Promise<Discovery> {
  const { store } = options;
  const service = new DiscoveryService(options, await store.lastIndex(), await store.savedTime());
  await service.saveTime();
  return service;
}

interface LongPoll extends WaitRequest {
  readonly end: (outcome: WaitOutcome) => void;
}

class DiscoveryService implements Discovery {
  readonly #store: Store;
  readonly #rules: Rules;
  readonly #clock: ExpiryClock;
  readonly #saveTimer: NodeJS.Timeout;
  readonly #mintToken: () => Token;
  readonly #logger: Logger;
  readonly #logFailedBatch: ReturnType<typeof throttledLog>;
  readonly #commits: GroupCommit;
  readonly #polls: TokenWaiters<LongPoll>;
  readonly #registrations: RegistrationLimit;
  readonly #collector: ExpiryCollector;
  readonly #listeners = new Set<(change: ClusterChange) => void>();
  readonly #tokens: TokenCache;
  readonly #refusals = new RefusalLog();
  /** The domains of new clusters that are not durable yet. */
  readonly #claimedDomains = new Set<string>();
  #closing = false;

  constructor(options: DiscoveryOptions, lastIndex: number, savedTime: number | undefined) {
    this.#store = options.store;
    this.#rules = {
      maxSize: options.maxSize ?? 100,
      tokenTtlMs: options.tokenTtlMs ?? WEEK_MS,
      allowedDomains: options.allowedDomains ?? [],
    };
    this.#mintToken = options.mintToken ?? (() => mintHex() as Token);
    this.#logger = (options.logger ?? silentLogger).named("discovery/service");
    this.#clock = new ExpiryClock({
      systemNow: options.now ?? Date.now,
      monotonicNow: options.monotonicNow ?? (() => performance.now()),
      savedTime,
      toleranceMs: CLOCK_TOLERANCE_MS,
      settlesMs: CLOCK_JUMP_SETTLES_MS,
      onJump: (differenceMs) =>
        this.#logger.warn(
          "the system clock jumped or the service was down; token expiry ignores the jump until the new time proves stable",
          { "difference-ms": differenceMs, "wait-ms": CLOCK_JUMP_SETTLES_MS },
        ),
    });
    this.#saveTimer = setInterval(() => void this.saveTime(), SAVE_TIME_INTERVAL_MS).unref();
    this.#logFailedBatch = throttledLog((msg, fields) => this.#logger.error(msg, fields));
    this.#tokens = new TokenCache((token) => options.store.load(token));
    this.#registrations = new RegistrationLimit(options.registrationLimit ?? 0);
    this.#polls = new TokenWaiters((poll) => poll.end(this.#quiet()), options.maxWaits);
    this.#commits = new GroupCommit(options.store, lastIndex, {
      committed: (changes) => this.#committed(changes),
      failed: (changes, error) => this.#failed(changes, error),
    });
    this.#collector = new ExpiryCollector({
      store: options.store,
      now: () => this.#now(),
      intervalMs: options.gcIntervalMs ?? 5 * 60_000,
      logger: options.logger ?? silentLogger,
      retire: (cluster) => this.#retireExpired(cluster),
    });
  }

  get index(): number {
    return this.#commits.durable;
  }

  get waiting(): number {
    return this.#polls.size;
  }

  // ---- time

  /** Returns the time by which expiry is judged. */
  #now(): number {
    return this.#clock.read().earliest;
  }

  /** Returns the time and index of the next event. */
  #moment(): Moment {
    return { now: this.#clock.read().latest, nextIndex: this.#commits.nextIndex };
  }

  async saveTime(): Promise<void> {
    try {
      await this.#store.saveTime(this.#clock.read().trusted);
    } catch (error) {
      this.#logger.warn("could not store the time in the registry", { error });
    }
  }

  // ---- creating

  async create(request: CreateRequest): Promise<Cluster> {
    this.#refuseWhenClosing();
    const moment = this.#moment();
    const cluster = createCluster(this.#rules, this.#mintToken(), request, moment);
    if (cluster.domain !== undefined) return this.#createWithDomain(cluster.domain, request);
    await this.#stageNew(cluster);
    return cluster;
  }

  async #createWithDomain(domain: string, request: CreateRequest): Promise<Cluster> {
    const taken = (): never =>
      refuse(
        "domain_taken",
        `another cluster owns the domain ${domain}: delete its token or choose another domain`,
      );
    if (this.#claimedDomains.has(domain)) return taken();
    this.#claimedDomains.add(domain);
    try {
      if ((await this.#store.loadByDomain(domain)) !== undefined) return taken();
      this.#refuseWhenClosing();
      const moment = this.#moment();
      const cluster = createCluster(this.#rules, this.#mintToken(), request, moment);
      await this.#stageNew(cluster);
      return cluster;
    } finally {
      this.#claimedDomains.delete(domain);
    }
  }

  /** A minted token needs no cache entry, because no client knows it before it is acknowledged. */
  #stageNew(cluster: Cluster): Promise<void> {
    const last = cluster.members.at(-1)?.createdIndex ?? cluster.createdIndex;
    return this.#commits.stage({ token: cluster.token, before: undefined, after: cluster }, last);
  }

  createCustom(
    token: Token,
    size: number,
  ): Promise<{ readonly cluster: Cluster; readonly created: boolean }> {
    return this.#decide(token, (entry) => {
      const now = this.#now();
      const state = stateAt(this.#rules, entry.newest, now);
      const existing = isCluster(state) ? state : undefined;
      const cluster = createCustomCluster(this.#rules, token, size, existing, this.#moment());
      if (cluster === existing) return { cluster, created: false };
      if (isCluster(entry.newest))
        this.#stageRetirement(entry, entry.newest, now, this.#commits.nextIndex - 1);
      this.#stageSave(entry, cluster, cluster.createdIndex);
      return { cluster, created: true };
    });
  }

  // ---- members

  register(request: RegisterRequest): Promise<Registration> {
    return this.#decide(request.token, (entry) => {
      const before = this.#mustBeLive(entry);
      const moment = this.#moment();
      const plan = this.#planRegistration(before, request, moment);
      if (plan.cluster !== before)
        this.#stageSave(entry, plan.cluster, plan.created ? moment.nextIndex : moment.nextIndex - 1);
      return {
        ...plan,
        index: Math.max(plan.member.createdIndex, this.index),
        warnings: warningsOf(plan.cluster),
      };
    });
  }

  #planRegistration(cluster: Cluster, request: RegisterRequest, moment: Moment): RegistrationPlan {
    try {
      const plan = registerMember(cluster, request, moment);
      if (plan.created) this.#registrations.add(request.from, moment.now);
      return plan;
    } catch (error) {
      if (error instanceof RefusedError) this.#refusals.add(cluster, request, error.message, moment.now);
      throw error;
    }
  }

  refusalsOf(cluster: Cluster): readonly RefusedRegistration[] {
    return this.#refusals.of(cluster);
  }

  responseLost(token: Token, id: MemberId, createdIndex: number): void {
    if (this.#closing) return;
    this.#decide(token, (entry) => {
      const before = entry.newest;
      const after = isCluster(before) ? markResponseLost(before, id, createdIndex) : undefined;
      if (after !== undefined) this.#stageSave(entry, after, this.#commits.nextIndex - 1);
    }).catch((error: unknown) => {
      this.#logger.warn("could not record a lost response", { token: tokenHash(token), id, error });
    });
  }

  remove(token: Token, id: MemberId): ReturnType<Discovery["remove"]> {
    return this.#decide(token, (entry) => {
      const index = this.#commits.nextIndex;
      const { cluster, member } = removeMember(this.#mustBeLive(entry), id, this.#moment());
      this.#stageSave(entry, cluster, index);
      return { member, index };
    });
  }

  retire(token: Token): ReturnType<Discovery["retire"]> {
    return this.#decide(token, (entry) => {
      const cluster = this.#mustBeLive(entry);
      const index = this.#commits.nextIndex;
      const tombstone = deletionOf(this.#rules, token, this.#moment().now);
      this.#stage(entry, { token: entry.token, before: cluster, after: undefined, tombstone }, index);
      return { cluster, index };
    });
  }

  async #retireExpired(cluster: Cluster): Promise<void> {
    await this.#decide(cluster.token, (entry) => {
      const now = this.#now();
      // Since the store was read, the token may have been deleted or even created again.
      if (isCluster(entry.newest) && isExpired(entry.newest, now))
        this.#stageRetirement(entry, entry.newest, now, this.#commits.nextIndex);
    });
  }

  // ---- reading

  async find(token: Token): Promise<TokenLookup> {
    const entry = this.#tokens.resident(token) ?? this.#tokens.adopt(await this.#tokens.load(token));
    return this.#found(entry.durable);
  }

  async findByLabel(label: string): Promise<Cluster | undefined> {
    const token = tokenOfLabel(label);
    if (token === undefined || labelOfToken(token) === undefined) return undefined;
    const found = await this.find(token);
    return found.type === "live" ? found.cluster : undefined;
  }

  async findByDomain(domain: string): Promise<Cluster | undefined> {
    const owner = await this.#store.loadByDomain(domain);
    if (owner === undefined) return undefined;
    const found = await this.find(owner.token);
    return found.type === "live" ? found.cluster : undefined;
  }

  domainBelow(domain: string): Promise<boolean> {
    // A cluster with a domain never expires, so no expiry check is needed.
    return this.#store.domainBelow(domain);
  }

  async *all(): AsyncIterable<Cluster> {
    let after = 0;
    for (;;) {
      const page = await this.#store.page(after, PAGE_CLUSTERS);
      const now = this.#now();
      for (const cluster of page) if (!isExpired(cluster, now)) yield cluster;
      const last = page.at(-1);
      if (last === undefined) return;
      after = last.createdIndex;
      // The store may be synchronous. Without this, a zone transfer would block all other requests.
      await nextTurn();
    }
  }

  async wait(request: WaitRequest): Promise<WaitOutcome> {
    const found = await this.find(request.token);
    // The rest of this method must be synchronous, or the poll could miss a change.
    if (found.type !== "live") return { type: "gone", tombstone: found.tombstone, index: found.index };
    const waitIndex = request.waitIndex === 0 ? this.index + 1 : request.waitIndex;
    const pinned = { ...request, waitIndex };
    const answer = this.#answer(found.cluster, pinned);
    if (answer !== undefined) return answer;
    if (this.#closing || request.signal.aborted) return this.#quiet();
    return this.#openPoll(found.cluster, pinned);
  }

  /** Waits until a change ends the poll, the poll times out, the token expires or the client disconnects. */
  #openPoll(cluster: Cluster, request: WaitRequest): Promise<WaitOutcome> {
    const { promise, resolve } = Promise.withResolvers<WaitOutcome>();
    const end = (outcome: WaitOutcome): void => {
      clearTimeout(timer);
      request.signal.removeEventListener("abort", onAbort);
      this.#polls.delete(poll);
      resolve(outcome);
    };
    const poll = { ...request, end };
    const onAbort = (): void => end(this.#quiet());
    const onTimeout = (): void => end(isExpired(cluster, this.#now()) ? this.#gone(cluster) : this.#quiet());
    const lifeMs = (cluster.expiresAt ?? Number.POSITIVE_INFINITY) - this.#now();
    const timer = setTimeout(onTimeout, timerMs(Math.min(request.timeoutMs, lifeMs))).unref();
    request.signal.addEventListener("abort", onAbort);
    this.#polls.add(poll);
    return promise;
  }

  #quiet(): WaitOutcome {
    return { type: "quiet", index: this.index };
  }

  #answer(cluster: Cluster, { id, waitIndex }: WaitRequest): WaitOutcome | undefined {
    const answer = answerFromHistory(cluster, id, waitIndex);
    if (answer.type === "none") return undefined;
    return answer.type === "stale"
      ? answer
      : { type: "event", member: answer.member, cluster, index: this.index };
  }

  #gone(cluster: Cluster): WaitOutcome {
    return { type: "gone", tombstone: tombstoneOf(this.#rules, cluster, this.#now()), index: this.index };
  }

  #found(durable: TokenState): TokenLookup {
    const { index } = this;
    const state = stateAt(this.#rules, durable, this.#now());
    if (state === undefined) return { type: "unknown", index };
    return isCluster(state)
      ? { type: "live", cluster: state, index }
      : { type: "gone", tombstone: state, index };
  }

  onChange(listener: (change: ClusterChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  checkWritable(): Promise<void> {
    return this.#store.checkWritable();
  }

  stats(): Promise<StoreStats> {
    return this.#store.stats();
  }

  async close(): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    clearInterval(this.#saveTimer);
    await this.#collector.stop();
    await this.#commits.settled();
    this.#polls.evictAll();
    await this.#store.close();
  }

  // ---- staging and committing

  /** Runs a synchronous decision on a token's newest state. Returns or throws only once that state is durable. */
  async #decide<T>(token: Token, decision: (entry: TokenEntry) => T): Promise<T> {
    const entry = this.#tokens.resident(token) ?? this.#tokens.adopt(await this.#tokens.load(token));
    this.#refuseWhenClosing();
    try {
      return decision(entry);
    } finally {
      await this.#tokens.pendingCommit(token);
    }
  }

  #stageSave(entry: TokenEntry, after: Cluster, lastIndex: number): void {
    const before = isCluster(entry.newest) ? entry.newest : undefined;
    this.#stage(entry, { token: entry.token, before, after }, lastIndex);
  }

  #stageRetirement(entry: TokenEntry, cluster: Cluster, now: number, lastIndex: number): void {
    const tombstone = tombstoneOf(this.#rules, cluster, now);
    this.#stage(entry, { token: entry.token, before: cluster, after: undefined, tombstone }, lastIndex);
  }

  #stage(entry: TokenEntry, change: Change, lastIndex: number): void {
    this.#tokens.stage(entry, change.after ?? change.tombstone, this.#commits.stage(change, lastIndex));
  }

  #committed(changes: readonly Change[]): void {
    // The whole batch must be visible before any listener runs, because a listener may read any token.
    for (const { token, after, tombstone } of changes) this.#tokens.commit(token, after ?? tombstone);
    for (const change of changes) {
      this.#notifyListeners(change);
      this.#wakePolls(change);
    }
  }

  #failed(changes: readonly Change[], error: unknown): void {
    this.#logFailedBatch("a batch of changes could not be stored", { changes: changes.length, error });
    for (const change of changes) this.#tokens.drop(change.token);
  }

  #notifyListeners(change: ClusterChange): void {
    for (const listener of this.#listeners) {
      try {
        listener(change);
      } catch (error) {
        logBug(this.#logger, "notification of a change", error);
      }
    }
  }

  #wakePolls({ token, before, after }: Change): void {
    for (const poll of this.#polls.of(token)) {
      const outcome = after === undefined ? this.#gone(before) : this.#answer(after, poll);
      if (outcome !== undefined) poll.end(outcome);
    }
  }

  /** @throws RefusedError token_expired, token_retired, token_unknown. */
  #mustBeLive({ newest }: TokenEntry): Cluster {
    const state = stateAt(this.#rules, newest, this.#now());
    return isCluster(state) ? state : refuseGone(state);
  }

  #refuseWhenClosing(): void {
    if (this.#closing)
      throw new EnvironmentError("stopping", "the service is stopping; try again in a moment");
  }
}
