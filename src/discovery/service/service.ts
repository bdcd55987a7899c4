/**
 * The discovery service, which connects the rules (../rules) to a registry (../registry). It is the same for
 * every store. Every result, even a refusal, waits until the state it was based on is durable.
 */

import { customAlphabet } from "nanoid";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { ExpiryClock } from "#lib/expiry-clock.ts";
import { type Logger, silentLogger } from "#lib/log/logger.ts";
import type { ChangeListener, SyncListeners } from "../registry/change-listeners.ts";
import type { ClusterPage, Decide, Decision, Freshness, Registry, Updated } from "../registry/registry.ts";
import { isOutage, type StoreStats } from "../registry/store.ts";
import type { Cluster, MemberId, Token } from "../rules/cluster.ts";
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
  stateAt,
  type TokenState,
  tombstoneOf,
} from "../rules/cluster-rules.ts";
import { dnsLabelOf } from "../rules/dns-label.ts";
import { isHashedLabel, tokenOfPlainLabel } from "../rules/domain-name.ts";
import { extendCluster } from "../rules/extend-cluster.ts";
import { TokenGoneError } from "../rules/refusal.ts";
import { refusedRegistration } from "../rules/refused-registrations.ts";
import { removeMember } from "../rules/remove-member.ts";
import type {
  Caller,
  CreateRequest,
  Ownership,
  RegisterRequest,
  SignedRequest,
  TokenQuery,
} from "../rules/requests.ts";
import {
  acceptMessage,
  isReportDue,
  isSignedCluster,
  registerRequestOf,
} from "../rules/signed/accept-message.ts";
import { placesOf } from "../rules/stored-size.ts";
import { tokenHash } from "../rules/token-hash.ts";
import { warningsOf } from "../rules/warnings.ts";
import { ActivityRecorder } from "./activity-recorder.ts";
import { createOnce } from "./create-once.ts";
import type { DiscoveryOptions } from "./discovery-options.ts";
import type {
  Accepted,
  Discovery,
  Registration,
  TokenLookup,
  WaitOutcome,
  WaitRequest,
} from "./discovery-port.ts";
import { EventLog, progressOf, REFUSAL_EVENTS, withoutTokens } from "./event-log.ts";
import { ExpiryCollector } from "./expiry.ts";
import { listTokens } from "./list-tokens.ts";
import { LongPolls } from "./long-polls.ts";
import { RefusalWriter } from "./refusal-writer.ts";
import {
  type Bill,
  CREATION_WRITES,
  payRegistration,
  StorageLimit,
  type StorageState,
} from "./storage-limit.ts";
import { tokenClock } from "./token-clock.ts";

const WEEK_MS = 7 * 24 * 3_600_000;
/** How often the trusted time and the activity are stored. After a crash, the next start continues from there. */
const SAVE_TIME_INTERVAL_MS = 30_000;
const mintHex = customAlphabet("0123456789abcdef", 32);

/** @throws EnvironmentError when the store cannot be read. */
export async function createDiscovery(options: DiscoveryOptions): Promise<Discovery> {
  const service = new DiscoveryService(options, await options.registry.savedTime());
  await service.saveTime();
  return service;
}

class DiscoveryService implements Discovery {
  readonly activity: ActivityRecorder;
  readonly #registry: Registry;
  readonly #rules: Rules;
  readonly #clock: ExpiryClock;
  readonly #systemNow: () => number;
  readonly #saveTimer: NodeJS.Timeout;
  readonly #mintToken: () => Token;
  readonly #logger: Logger;
  readonly #polls: LongPolls;
  readonly #storage: StorageLimit;
  readonly #collector: ExpiryCollector;
  readonly #events: EventLog;
  readonly #refusals: RefusalWriter;
  readonly #closing = new AbortController();

  constructor(options: DiscoveryOptions, savedTime: number | undefined) {
    const { registry, logger = silentLogger, monotonicNow = () => performance.now() } = options;
    this.#registry = registry;
    this.#rules = {
      maxSize: options.maxSize ?? 100,
      tokenTtlMs: options.tokenTtlMs ?? WEEK_MS,
      reportTtlMs: options.reportTtlMs,
      allowedDomains: options.allowedDomains ?? [],
    };
    this.#mintToken = options.mintToken ?? (() => mintHex() as Token);
    this.#logger = logger.named("discovery/service");
    this.#events = new EventLog(logger);
    this.#storage = new StorageLimit(registry.usage, options);
    this.#refusals = new RefusalWriter(registry, this.#storage, monotonicNow);
    this.#systemNow = options.now ?? Date.now;
    this.activity = new ActivityRecorder(registry, () => this.storage, this.#systemNow, this.#logger);
    this.activity.include(() => this.#events.counts);
    this.#clock = tokenClock({ systemNow: this.#systemNow, monotonicNow, savedTime }, this.#logger);
    const save = (): void => void this.saveTime().then(() => this.activity.save());
    this.#saveTimer = setInterval(save, SAVE_TIME_INTERVAL_MS).unref();
    this.#polls = new LongPolls({
      registry,
      rules: this.#rules,
      find: (token, freshness) => this.#find(token, freshness),
      now: () => this.#now(),
      maxWaits: options.maxWaits,
    });
    this.#collector = new ExpiryCollector({
      registry,
      now: () => this.#now(),
      intervalMs: options.gcIntervalMs ?? 5 * 60_000,
      logger,
      retire: (cluster) => this.#retireExpired(cluster),
    });
  }

  get index(): number {
    return this.#registry.index;
  }

  get baseIndex(): number {
    return this.#registry.baseIndex;
  }

  get storage(): StorageState {
    return this.#storage.state;
  }

  get health(): Discovery["health"] {
    return this.#registry.usage.health.at(this.#systemNow());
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
  #moment(nextIndex: number): Moment {
    return { now: this.#clock.read().latest, nextIndex };
  }

  async saveTime(): Promise<void> {
    try {
      await this.activity.alive(await this.#registry.saveTime(this.#clock.read().trusted, this.#systemNow()));
    } catch (error) {
      if (!isOutage(error)) this.#logger.warn("could not store the time in the registry", { error });
    }
  }

  // ---- creating

  async create(request: CreateRequest): Promise<Cluster> {
    const bill = this.#storage.billFor(request.caller?.from);
    try {
      const cluster = await this.#registry.insert((nextIndex) => {
        this.#refuseWhenClosing();
        const built = createCluster(this.#rules, this.#mintToken(), request, this.#moment(nextIndex));
        bill.pay(undefined, built, { writes: CREATION_WRITES });
        return built;
      });
      this.#events.created(cluster, request.caller);
      return cluster;
    } catch (error) {
      // `createOnce` may still find the token, and logs the refusal otherwise.
      if (request.idempotencyHash !== undefined) throw error;
      return this.#events.rethrow("token refused", undefined, request.caller, error);
    } finally {
      bill.close();
    }
  }

  createOnce(request: CreateRequest): ReturnType<Discovery["createOnce"]> {
    return createOnce(this, this.#registry, request).catch((error: unknown) =>
      this.#events.rethrow("token refused", undefined, request.caller, error),
    );
  }

  async createCustom(
    token: Token,
    size: number,
    ownership?: Ownership,
  ): ReturnType<Discovery["createCustom"]> {
    const { result, index } = await this.#updateFor(
      ownership?.caller?.from,
      token,
      (stored, moment, bill) => {
        const now = this.#now();
        const state = stateAt(this.#rules, stored, now);
        const existing = isCluster(state) ? state : undefined;
        const expired = existing === undefined && isCluster(stored) ? stored : undefined;
        const cluster = createCustomCluster(this.#rules, token, size, existing, moment, ownership);
        const outcome = { cluster, created: cluster !== existing, expired };
        if (!outcome.created) return { result: outcome };
        bill.pay(undefined, cluster, { writes: CREATION_WRITES });
        const ended = expired === undefined ? [] : [tombstoneOf(this.#rules, expired, now)];
        return { result: outcome, states: [...ended, cluster], events: 1 };
      },
    ).catch((error: unknown) => this.#events.rethrow("token refused", token, ownership?.caller, error));
    const { cluster, created, expired } = result;
    if (expired !== undefined) this.#events.write("token expired", expired, undefined, progressOf(expired));
    if (created) this.#events.created(cluster, ownership?.caller);
    return { cluster, created, index };
  }

  // ---- members

  async register(received: RegisterRequest): Promise<Registration> {
    this.#refuseWhenClosing();
    // The member stays in a cache, where a slice of the request's text would keep the whole request alive.
    const { id, value, from, connection } = received;
    const request = { ...received, ...structuredClone({ id, value, from, connection }) };
    const bill = this.#storage.billFor(request.from);
    const decide: Decide<RegistrationPlan> = (stored, nextIndex) => {
      const cluster = this.#mustBeLive(stored);
      const plan = registerMember(cluster, request, this.#moment(nextIndex));
      if (plan.cluster === cluster || !payRegistration(bill, cluster, plan)) return { result: plan };
      return { result: plan, states: [plan.cluster], events: plan.created ? 1 : 0 };
    };
    try {
      const { result: plan, index } = await this.#registry.register(
        request.token,
        decide,
        this.#closing.signal,
      );
      this.#events.registered(plan);
      return { ...plan, index, warnings: warningsOf(plan.cluster) };
    } catch (error) {
      if (error instanceof RefusedError) await this.#recordRefusal(request, error);
      throw error;
    } finally {
      bill.close();
    }
  }

  /** Logs a refused registration, and stores it in the token for its status page. Never rejects. */
  async #recordRefusal(request: RegisterRequest, error: RefusedError): Promise<void> {
    const isGone = error instanceof TokenGoneError;
    const cluster = isGone ? undefined : await this.#findLive(request.token).catch(() => undefined);
    const refusal = refusedRegistration(request, error.message, this.#clock.read().latest);
    const { name, reason } = refusal;
    this.#events.refused("registration refused", cluster ?? request, request, {
      name,
      code: error.code,
      reason,
    });
    if (cluster !== undefined && !this.#closing.signal.aborted) await this.#refusals.add(cluster, refusal);
  }

  responseLost(token: Token, id: MemberId, createdIndex: number): void {
    if (this.#closing.signal.aborted) return;
    this.#update(token, (stored) => {
      const after = isCluster(stored) ? markResponseLost(stored, id, createdIndex) : undefined;
      return { result: undefined, states: after === undefined ? [] : [after] };
    }).catch((error: unknown) => {
      if (isOutage(error)) return;
      const fields = { token: tokenHash(token), id, error };
      this.#logger.warn("could not record whether a response was delivered", fields);
    });
  }

  async remove(token: Token, id: MemberId, caller?: Caller): ReturnType<Discovery["remove"]> {
    const { result } = await this.#updateFor(caller?.from, token, (stored, moment, bill) => {
      const before = this.#mustBeLive(stored, caller);
      const removal = removeMember(before, id, moment, caller?.from);
      bill.pay(before, removal.cluster, { isPrepaid: before.removed.length < placesOf(before) });
      return { result: { ...removal, index: moment.nextIndex }, states: [removal.cluster], events: 1 };
    }).catch((error: unknown) => this.#events.rethrow("deletion refused", token, caller, error));
    const { cluster, member, index } = result;
    this.#events.write("member deleted", cluster, caller, {
      name: withoutTokens(member.name, cluster),
      id,
      ...progressOf(cluster),
    });
    return { member, index };
  }

  // ---- signed tokens

  async accept(request: SignedRequest): Promise<Accepted> {
    const { message, from } = request;
    const token = message.token as Token;
    const { result, index } = await this.#updateFor(from, token, (stored, moment, bill) => {
      const now = this.#now();
      const old = stateAt(this.#rules, stored, now);
      const outcome = acceptMessage(this.#rules, old, request, { ...moment, systemNow: this.#systemNow() });
      const { state, events = 0, isPrepaid = false, plan } = outcome;
      const before = isSignedCluster(old) ? old : undefined;
      const ended = before === undefined && isCluster(stored) ? stored : undefined;
      const change = { before, after: isCluster(state) ? state : undefined, ended, plan };
      if (state === old) return { result: change };
      if (isCluster(state)) bill.pay(before, state, { isPrepaid, writes: before ? 1 : CREATION_WRITES });
      return {
        result: change,
        states: ended ? [tombstoneOf(this.#rules, ended, now), state] : [state],
        events,
      };
    }).catch(async (error: unknown) => {
      if (message.purpose !== "registration" || !(error instanceof RefusedError))
        return this.#events.rethrow(REFUSAL_EVENTS[message.purpose], token, { from }, error);
      await this.#recordRefusal(registerRequestOf(message, from), error);
      throw error;
    });
    this.#events.accepted(result, from);
    return { cluster: result.after, plan: result.plan, index };
  }

  isReportDue(cluster: Cluster): boolean {
    return isReportDue(cluster, this.#clock.read().latest);
  }

  // ---- lifetime

  async extend(token: Token, byMs: number, caller?: Caller): Promise<Cluster> {
    const { result } = await this.#update(token, (stored, { now }) => {
      const cluster = extendCluster(this.#mustBeLive(stored, caller), byMs, now);
      return { result: cluster, states: [cluster] };
    });
    this.#events.write("token extended", result, caller, { "expires-at": new Date(result.expiresAt) });
    return result;
  }

  async retire(token: Token, caller?: Caller): ReturnType<Discovery["retire"]> {
    const { result } = await this.#update(token, (stored, { now, nextIndex }) => {
      const cluster = this.#mustBeLive(stored, caller);
      return {
        result: { cluster, index: nextIndex },
        states: [deletionOf(this.#rules, cluster, now)],
        events: 1,
      };
    }).catch((error: unknown) => this.#events.rethrow("deletion refused", token, caller, error));
    this.#events.write("token deleted", result.cluster, caller, progressOf(result.cluster));
    return result;
  }

  async #retireExpired({ token, createdIndex }: Cluster): Promise<void> {
    const { result } = await this.#update<Cluster | undefined>(token, (stored) => {
      const now = this.#now();
      // Since the store was read, the token may have been extended, deleted or even created again.
      if (!isCluster(stored) || stored.createdIndex !== createdIndex || !isExpired(stored, now))
        return { result: undefined };
      return { result: stored, states: [tombstoneOf(this.#rules, stored, now)], events: 1 };
    });
    if (result !== undefined) this.#events.write("token expired", result, undefined, progressOf(result));
  }

  // ---- reading

  find(token: Token): Promise<TokenLookup> {
    return this.#find(token, "current");
  }

  async #find(token: Token, freshness: Freshness): Promise<TokenLookup> {
    const { state: stored, index } = await this.#registry.read(token, freshness);
    const state = stateAt(this.#rules, stored, this.#now());
    if (state === undefined) return { type: "unknown", index };
    return isCluster(state)
      ? { type: "live", cluster: state, index }
      : { type: "gone", tombstone: state, index };
  }

  /** The result may lack the latest changes of other front ends. */
  async #findLive(token: Token): Promise<Cluster | undefined> {
    const found = await this.#find(token, "watched");
    return found.type === "live" ? found.cluster : undefined;
  }

  async findByLabel(label: string): Promise<Cluster | undefined> {
    const lower = label.toLowerCase();
    const token = isHashedLabel(lower) ? await this.#registry.tokenOfLabel(lower) : tokenOfPlainLabel(lower);
    const cluster = token === undefined ? undefined : await this.#findLive(token);
    return cluster !== undefined && dnsLabelOf(cluster) === lower ? cluster : undefined;
  }

  async findByDomain(domain: string): Promise<Cluster | undefined> {
    const owner = await this.#registry.ownerOf(domain);
    return owner === undefined ? undefined : this.#findLive(owner);
  }

  domainBelow(domain: string): Promise<boolean> {
    // A cluster with a domain never expires, so no expiry check is needed.
    return this.#registry.domainBelow(domain);
  }

  async *all(): AsyncIterable<Cluster> {
    const now = this.#now();
    try {
      for await (const cluster of this.#registry.all()) if (!isExpired(cluster, now)) yield cluster;
    } catch (error) {
      // A long reading may outlast the registry.
      this.#refuseWhenClosing();
      throw error;
    }
  }

  list(query: TokenQuery): Promise<ClusterPage> {
    return listTokens(this.#registry, query, this.#clock.read());
  }

  wait(request: WaitRequest): Promise<WaitOutcome> {
    return this.#polls.wait(request);
  }

  onChange(listener: ChangeListener, sync?: SyncListeners): () => void {
    return this.#registry.listeners.add(listener, sync);
  }

  checkReady(): void {
    this.#refuseWhenClosing();
    this.#registry.checkReady();
  }

  async checkWritable(): Promise<void> {
    await this.#registry.checkWritable();
    this.#storage.checkWritable();
  }

  stats(): Promise<StoreStats> {
    return this.#registry.stats();
  }

  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    clearInterval(this.#saveTimer);
    await this.#collector.stop();
    await this.#refusals.close();
    await this.#registry.settled();
    this.#polls.close();
    await this.activity.close();
    await this.#registry.close();
  }

  // ---- deciding

  /** Changes an existing token. `decide` may run several times (see `Decide`), so it must have no effect but its charge. */
  #update<T>(token: Token, decide: (stored: TokenState, moment: Moment) => Decision<T>): Promise<Updated<T>> {
    this.#refuseWhenClosing();
    return this.#registry.update(token, (stored, nextIndex) => decide(stored, this.#moment(nextIndex)));
  }

  /** Like `#update`, for a change that a client pays for. */
  #updateFor<T>(
    from: string | undefined,
    token: Token,
    decide: (stored: TokenState, moment: Moment, bill: Bill) => Decision<T>,
  ): Promise<Updated<T>> {
    const bill = this.#storage.billFor(from);
    return this.#update(token, (stored, moment) => decide(stored, moment, bill)).finally(bill.close);
  }

  /** @throws RefusedError token_expired, token_retired, token_unknown, key_required. */
  #mustBeLive(stored: TokenState, caller?: Caller): Cluster {
    const state = stateAt(this.#rules, stored, this.#now());
    if (!isCluster(state)) return refuseGone(state);
    caller?.authorize?.(state);
    return state;
  }

  #refuseWhenClosing(): void {
    if (this.#closing.signal.aborted)
      throw new EnvironmentError("stopping", "the service is stopping; try again in a moment");
  }
}
