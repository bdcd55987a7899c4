/**
 * The discovery service, which connects the rules (../rules) to a registry (../registry). It is the same for every
 * store. Every result, even a rejection, waits until the state it was based on is durable.
 */

import { customAlphabet } from "nanoid";
import type { Logger } from "pino";
import { deriveTokenFromKey } from "#discovery-api/signed/verify-message.ts";
import { must } from "#lib/assert.ts";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Decide, Updated } from "../registry/registry.ts";
import { isOutage } from "../registry/store.ts";
import type { HealthCounts } from "../registry/usage.ts";
import {
  isSealed,
  type MemberId,
  type Token,
  type TokenCluster,
  type TokenMember,
} from "../rules/cluster.ts";
import {
  applyExpiry,
  confirmFounder,
  createCluster,
  createCustomCluster,
  isCluster,
  isExpired,
  markResponseLost,
  type RegistrationPlan,
  type RuleOutcome,
  registerMember,
  requireLive,
  type StoredTokenState,
  toDeletionTombstone,
  toTombstoneAt,
} from "../rules/cluster-rules.ts";
import { getDnsLabel } from "../rules/dns-label.ts";
import { type EditedList, editMemberList } from "../rules/dns-token.ts";
import { hashToken } from "../rules/hash-token.ts";
import { getRepeatedCluster } from "../rules/idempotency.ts";
import { extendCluster } from "../rules/lifetime.ts";
import { formatRefusal, toRefusedRegistration } from "../rules/refused-registrations.ts";
import { rejectRequest, TokenGoneError } from "../rules/rejection.ts";
import { removeMember } from "../rules/remove-member.ts";
import type {
  Caller,
  CreateRequest,
  MemberEdit,
  Ownership,
  RegisterRequest,
  SignedRequest,
} from "../rules/requests.ts";
import type { Moment } from "../rules/rule-inputs.ts";
import { acceptMessage, isReportDue, toRegisterRequest } from "../rules/signed/accept-message.ts";
import { checkRecipient } from "../rules/signed/check-recipient.ts";
import { hasReported } from "../rules/signed/current-members.ts";
import { listTokenWarnings } from "../rules/warnings.ts";
import { ActivityRecorder } from "./activity-recorder.ts";
import type { DiscoveryOptions } from "./discovery-options.ts";
import { EventLog, REFUSAL_EVENTS, type TokenChange } from "./event-log.ts";
import { Evictor } from "./evictor.ts";
import { ExpiryCollector } from "./expiry.ts";
import { createTokenClock, LiveTokens } from "./live-tokens.ts";
import { LongPolls, type WaitOutcome, type WaitRequest } from "./long-polls.ts";
import { RefusalWriter } from "./refusal-writer.ts";
import { StorageLimit } from "./storage-limit.ts";

const WEEK_MS = 7 * 24 * 3_600_000;
/** How often the trusted time and the activity are stored. After a crash, the next start continues from there. */
const SAVE_TIME_INTERVAL_MS = 30_000;
const mintHex = customAlphabet("0123456789abcdef", 32);

export interface StoredRegistration extends RegistrationPlan {
  /** The token's index once the registration is durable. */
  readonly index: number;
  readonly warnings: readonly string[];
}

/** @throws EnvironmentError if the registry cannot be read, after closing it. */
export async function createDiscovery(options: DiscoveryOptions): Promise<Discovery> {
  const savedTime = await options.registry.readSavedTime().catch(async (error: unknown) => {
    await options.registry.close();
    throw error;
  });
  const discovery = new Discovery(options, savedTime);
  await discovery.saveTime();
  return discovery;
}

/** The operations that HTTP, gRPC and DNS use. A call without a `Caller` is trusted. */
export class Discovery extends LiveTokens {
  readonly activity: ActivityRecorder;
  readonly evictor: Evictor;
  readonly storage: StorageLimit;
  /** The system clock, in milliseconds since 1970. Ages and health use it; expiry uses `now`, which ignores jumps. */
  readonly systemNow: () => number;
  readonly #saveTimer: NodeJS.Timeout;
  readonly #mintToken: () => Token;
  readonly #logger: Logger;
  readonly #polls: LongPolls;
  readonly #collector: ExpiryCollector;
  readonly #events: EventLog;
  readonly #refusals: RefusalWriter;

  constructor(options: DiscoveryOptions, savedTime: number | undefined) {
    const { registry, logger = silentLogger, monotonicNow = () => performance.now() } = options;
    const { maxSize = 100, tokenTtlMs = WEEK_MS, reportTtlMs, allowedDomains = [], reservedNames } = options;
    const systemNow = options.now ?? Date.now;
    const ownLogger = logger.child({ caller: "discovery/service" });
    const clock = createTokenClock({ systemNow, monotonicNow, savedTime }, ownLogger);
    super(registry, { maxSize, tokenTtlMs, reportTtlMs, allowedDomains, reservedNames, getDnsLabel }, clock);
    this.#mintToken = options.mintToken ?? (() => mintHex() as Token);
    this.#logger = ownLogger;
    this.#polls = new LongPolls(this, ownLogger);
    this.systemNow = systemNow;
    this.#events = new EventLog(logger);
    this.storage = new StorageLimit(registry.usage, options, monotonicNow);
    this.#refusals = new RefusalWriter(registry, this.storage, monotonicNow);
    this.activity = new ActivityRecorder(registry, () => this.storage.state, systemNow, ownLogger);
    this.activity.include(() => this.#events.counts);
    const save = (): void => void this.saveTime().then(() => this.activity.save());
    this.#saveTimer = setInterval(save, SAVE_TIME_INTERVAL_MS).unref();
    this.#collector = new ExpiryCollector({
      registry,
      now: () => this.now(),
      intervalMs: options.gcIntervalMs ?? 5 * 60_000,
      batchSize: options.gcBatchSize,
      logger,
      deleteExpired: (cluster, isLogged) => this.#deleteExpired(cluster, isLogged),
    });
    if (options.hasDnsSecondaries === true) void this.#collector.collectPromptly(registry);
    this.evictor = new Evictor({
      registry,
      storage: this.storage,
      events: this.#events,
      logger,
      now: () => this.now(),
      isAutomatic: options.gcIntervalMs !== 0,
      trustsClients: options.trustsClients === true,
      collectExpired: () => this.collectExpired(),
    });
  }

  /** The number of clusters in each state of health. It includes expired tokens until they are swept. */
  get health(): HealthCounts {
    return this.registry.usage.health.getCountsAt(this.systemNow());
  }

  /** The number of open long polls. */
  get waiting(): number {
    return this.#polls.size;
  }

  /** Stores the trusted time, and records an outage if the previous time was stored too long ago. Never rejects. */
  async saveTime(): Promise<void> {
    try {
      await this.activity.recordHeartbeat(
        await this.registry.saveTime(this.clock.read().trusted, this.systemNow()),
      );
    } catch (error) {
      if (!isOutage(error)) this.#logger.warn({ error }, "could not store the time in the registry");
    }
  }

  // ---- creating

  /**
   * Mints a token.
   * @throws RefusedError like `createCluster` and `StorageReservation.charge`, or domain_taken.
   */
  async create(request: CreateRequest): Promise<TokenCluster> {
    const reservation = this.storage.createReservation(request.caller?.from);
    try {
      const cluster = await this.registry.insert((nextIndex) => {
        this.checkNotClosing();
        const built = createCluster(this.rules, this.#mintToken(), request, this.#getMoment(nextIndex));
        reservation.charge(undefined, built);
        return built;
      });
      this.#events.logCreation(cluster, request.caller);
      return cluster;
    } catch (error) {
      // Leave the logging to `createOnce`, which may still find the token.
      if (request.idempotencyHash !== undefined) throw error;
      return this.#events.logAndRethrow("token refused", undefined, request.caller, error);
    } finally {
      reservation.close();
    }
  }

  /**
   * Creates at most one token for the request's `idempotencyHash`, even if several front ends get the request at once.
   * @throws RefusedError like `create` and `getRepeatedCluster`.
   */
  async createOnce(request: CreateRequest): Promise<{ cluster: TokenCluster; created: boolean }> {
    const hash = must(request.idempotencyHash, () => "the request has no idempotency key");
    try {
      let token = await this.registry.findTokenByIdempotencyHash(hash);
      try {
        if (token === undefined) return { cluster: await this.create(request), created: true };
      } catch (error) {
        // A concurrent request with this key may have taken the key, the domain or the last free space.
        if (error instanceof RefusedError) token = await this.registry.findTokenByIdempotencyHash(hash);
        if (token === undefined) throw error;
      }
      const found = await this.find(token);
      const state = found.type === "live" ? found.cluster : found.tombstone;
      return { cluster: getRepeatedCluster(state, request), created: false };
    } catch (error) {
      return this.#events.logAndRethrow("token refused", undefined, request.caller, error);
    }
  }

  /**
   * Creates a custom token. Repeating the call succeeds only with the same size.
   * @throws RefusedError like `createCustomCluster`.
   */
  async createCustom(
    token: Token,
    size: number,
    ownership?: Ownership,
  ): Promise<{ cluster: TokenCluster; created: boolean; index: number }> {
    const { result, index } = await this.#change(token, ownership?.caller, (state, moment) => {
      const existing = isCluster(state) ? state : undefined;
      return { state: createCustomCluster(this.rules, token, size, existing, moment, ownership), events: 1 };
    }).catch((error: unknown) =>
      this.#events.logAndRethrow("token refused", token, ownership?.caller, error),
    );
    return { cluster: result.state, created: result.before === undefined, index };
  }

  // ---- members

  /**
   * Registers a member.
   * @param abandoned Aborted when the client no longer waits for the response. A repeat then fails with an AbortError.
   * @throws RefusedError like `registerMember`, `rejectMissingToken` and `StorageReservation.charge`.
   */
  async register(request: RegisterRequest, abandoned?: AbortSignal): Promise<StoredRegistration> {
    this.checkNotClosing();
    const reservation = this.storage.createReservation(request.from);
    const decide: Decide<RegistrationPlan> = (stored, nextIndex) => {
      const cluster = requireLive(applyExpiry(this.rules, stored, this.now()));
      // A load balancer's first try can still wait for the store when a later try has succeeded. It must not undo the
      // confirmation that has followed, or the founder would run unconfirmed.
      if (abandoned?.aborted === true && cluster.members.some((member) => member.id === request.id))
        throw new DOMException("the client has abandoned its registration", "AbortError");
      const plan = registerMember(cluster, request, this.#getMoment(nextIndex));
      if (plan.cluster === cluster) return { result: plan };
      try {
        reservation.charge(cluster, plan.cluster, plan.created && plan.role === "member");
      } catch (error) {
        if (plan.created || !(error instanceof RefusedError)) throw error;
        // A repeated registration must succeed even if it cannot be recorded. The member then stays as it was.
        return { result: plan };
      }
      return { result: plan, states: [plan.cluster], events: plan.created ? 1 : 0 };
    };
    try {
      const { result: plan, index } = await this.registry.register(
        request.token,
        decide,
        this.closing.signal,
      );
      this.#events.logRegistration(plan);
      return { ...plan, index, warnings: listTokenWarnings(plan.cluster) };
    } catch (error) {
      return await this.#rethrowRegistration(request, error);
    } finally {
      reservation.close();
    }
  }

  /** Logs a refusal, stores it in the token for its status page, and throws the error. */
  async #rethrowRegistration(request: RegisterRequest, error: unknown): Promise<never> {
    if (!(error instanceof RefusedError)) throw error;
    const hasNoHistory = error instanceof TokenGoneError || error.code === "dns_only";
    const cluster = hasNoHistory ? undefined : await this.findLive(request.token).catch(() => undefined);
    const refusal = toRefusedRegistration(request, error, this.clock.read().latest);
    const fields = { name: refusal.name, code: error.code, reason: formatRefusal(refusal) };
    this.#events.logRefusal("registration refused", cluster ?? request, request, fields);
    if (cluster !== undefined && !this.closing.signal.aborted) await this.#refusals.add(cluster, refusal);
    throw error;
  }

  /**
   * Applies `confirmFounder`, and resolves once the confirmation is durable. No storage limit applies, because only
   * another registration can cause another such write.
   */
  async confirm(token: Token, id: MemberId, waitIndex: number): Promise<Updated<TokenMember | undefined>> {
    // A cached confirmation is only final once the token is complete. Before that, another front end may have undone it.
    const found = await this.find(token, "watched");
    if (found.type === "live" && isSealed(found.cluster)) {
      const known = confirmFounder(found.cluster, id, waitIndex);
      if (known?.cluster === found.cluster) return { result: known.member, index: found.index };
    }
    // Fail at once during an outage, so that updates do not pile up and confirm a founder that has been stopped since.
    this.checkReady();
    return this.#update(token, (stored) => {
      const state = applyExpiry(this.rules, stored, this.now());
      const after = isCluster(state) ? confirmFounder(state, id, waitIndex) : undefined;
      const states = after === undefined || after.cluster === state ? [] : [after.cluster];
      return { result: after?.member, states };
    });
  }

  /** Records that the connection broke before the response to a v3 registration was delivered. */
  recordLostResponse(token: Token, id: MemberId, createdIndex: number): void {
    if (this.closing.signal.aborted) return;
    this.#update(token, (stored) => {
      const after = isCluster(stored) ? markResponseLost(stored, id, createdIndex) : undefined;
      return { result: undefined, states: after === undefined ? [] : [after] };
    }).catch((error: unknown) => {
      if (isOutage(error)) return;
      const fields = { token: hashToken(token), id, error };
      this.#logger.warn(fields, "could not record whether a response was delivered");
    });
  }

  /**
   * Deletes a member, and returns it with the index of the deletion.
   * @throws RefusedError like `removeMember` and `rejectMissingToken`.
   */
  async deleteMember(
    token: Token,
    id: MemberId,
    caller?: Caller,
  ): Promise<{ member: TokenMember; index: number }> {
    const { result } = await this.#change(token, caller, (state, moment) => {
      const { cluster, member } = removeMember(requireLive(state, caller), id, moment, caller?.from);
      return { state: cluster, events: 1, isEssential: true, member, index: moment.nextIndex };
    }).catch((error: unknown) => this.#events.logAndRethrow("deletion refused", token, caller, error));
    this.#events.logMemberRemoval(result.state, result.member, caller);
    return result;
  }

  /**
   * Edits the list of a DNS token.
   * @throws RefusedError like `editMemberList`, `rejectMissingToken` and `StorageReservation.charge`.
   */
  async editMember(token: Token, edit: MemberEdit, caller?: Caller): Promise<EditedList> {
    const { result } = await this.#change(token, caller, (state, moment) => {
      const edited = editMemberList(this.rules, requireLive(state, caller), edit, moment);
      return { state: edited.cluster, events: 1, isEssential: true, edited };
    }).catch((error: unknown) => this.#events.logAndRethrow("edit refused", token, caller, error));
    this.#events.logEdit(result.edited, caller);
    return result.edited;
  }

  wait(request: WaitRequest): Promise<WaitOutcome> {
    return this.#polls.wait(request);
  }

  // ---- signed tokens

  /**
   * Applies a message to the token that the request's URL names.
   * @throws RefusedError, see "Signed tokens" in docs/reference/protocol.md.
   */
  async accept(token: Token, request: SignedRequest): Promise<Updated<TokenChange>> {
    const { message, envelope, from } = request;
    // `verifyMessage` has checked this too. Anybody can sign with a key of their own, so the isolation of tokens must
    // not depend on a single check.
    if (message.token !== token || deriveTokenFromKey(envelope.key) !== token)
      rejectRequest("bad_signature", "the message belongs to another token", {
        advice: "sign it with this token's secret",
      });
    return this.#change(token, { from }, (state, moment) => {
      checkRecipient(state, request);
      const outcome = acceptMessage(this.rules, state, request, { ...moment, systemNow: this.systemNow() });
      const isExtraReport =
        message.purpose === "report" && isCluster(state) && hasReported(state) && !this.isReportDue(state);
      return { ...outcome, isEssential: isCluster(state) && !isExtraReport };
    }).catch((error: unknown) =>
      // A registration that was meant for another service must not even appear on the token's page.
      message.purpose === "registration" && !hasCode(error, "report_stale")
        ? this.#rethrowRegistration(toRegisterRequest(message, from), error)
        : this.#events.logAndRethrow(REFUSAL_EVENTS[message.purpose], token, { from }, error),
    );
  }

  /** Whether the cluster should report even if nothing has changed. */
  isReportDue(cluster: TokenCluster): boolean {
    return isReportDue(cluster, this.clock.read().latest);
  }

  // ---- lifetime

  /** Postpones a token's expiry. @throws RefusedError like `extendCluster` and `rejectMissingToken`. */
  async extend(token: Token, byMs: number, caller?: Caller): Promise<TokenCluster> {
    const { result } = await this.#change(token, caller, (state, { now }) => ({
      state: extendCluster(requireLive(state, caller), byMs, now),
    }));
    this.#events.write("token extended", result.state, caller, {
      "expires-at": new Date(result.state.expiresAt),
    });
    return result.state;
  }

  /**
   * Deletes a token before it expires, and returns its cluster with the index of the deletion.
   * @throws RefusedError like `rejectMissingToken`.
   */
  async deleteToken(token: Token, caller?: Caller): Promise<{ cluster: TokenCluster; index: number }> {
    const { result } = await this.#change(token, caller, (state, { now, nextIndex }) => {
      const cluster = requireLive(state, caller);
      return { state: toDeletionTombstone(this.rules, cluster, now), events: 1, cluster, index: nextIndex };
    }).catch((error: unknown) => this.#events.logAndRethrow("deletion refused", token, caller, error));
    return result;
  }

  /** Deletes the expired tokens now, as happens every `gcIntervalMs`. Never rejects. */
  collectExpired(): Promise<void> {
    return this.#collector.collect();
  }

  async #deleteExpired({ token, createdIndex }: TokenCluster, isLogged: boolean): Promise<void> {
    const { result } = await this.#update<TokenCluster | undefined>(token, (stored) => {
      const now = this.now();
      // Since the store was read, the token may have been extended, deleted or even created again.
      if (!isCluster(stored) || stored.createdIndex !== createdIndex || !isExpired(stored, now))
        return { result: undefined };
      return { result: stored, states: [toTombstoneAt(this.rules, stored, now)], events: 1 };
    });
    if (result !== undefined && isLogged) this.#events.logExpiry(result);
  }

  /** @throws EnvironmentError if a registration could not be stored now. */
  async checkWritable(): Promise<void> {
    await this.registry.checkWritable();
    this.storage.checkWritable();
  }

  /** Finishes pending writes, ends the long polls and closes the registry. */
  async close(): Promise<void> {
    if (this.closing.signal.aborted) return;
    this.closing.abort();
    clearInterval(this.#saveTimer);
    await Promise.all([this.#collector.stop(), this.evictor.stop()]);
    await this.#refusals.close();
    await this.registry.settled();
    this.#polls.close();
    await this.activity.close();
    await this.registry.close();
  }

  // ---- deciding

  /** Returns the time and index of the next event. */
  #getMoment(nextIndex: number): Moment {
    return { now: this.clock.read().latest, nextIndex };
  }

  #update<T>(token: Token, decide: Decide<T>): Promise<Updated<T>> {
    this.checkNotClosing();
    return this.registry.update(token, decide);
  }

  /**
   * Stores a rule's outcome if the storage limit allows it, and logs it.
   * @param rule Gets the state with expiry applied. It may run several times (see `Decide`), so it must have no side
   * effects.
   */
  async #change<T extends RuleOutcome & { readonly isEssential?: boolean }>(
    token: Token,
    caller: Caller | undefined,
    rule: (state: StoredTokenState, moment: Moment) => T,
  ): Promise<Updated<T & TokenChange>> {
    const reservation = this.storage.createReservation(caller?.from);
    const updated = await this.#update(token, (stored, nextIndex) => {
      const now = this.now();
      const old = applyExpiry(this.rules, stored, now);
      const outcome = rule(old, this.#getMoment(nextIndex));
      const { state, events = 0, isEssential } = outcome;
      const after = isCluster(state) ? state : undefined;
      const isNew = after !== undefined && !(isCluster(old) && old.createdIndex === after.createdIndex);
      const before = !isNew && isCluster(old) ? old : undefined;
      const ended = isNew && isCluster(stored) ? stored : undefined;
      const result = { ...outcome, before, after, ended };
      if (state === old) return { result };
      if (after !== undefined) reservation.charge(before, after, isEssential);
      return { result, states: ended ? [toTombstoneAt(this.rules, ended, now), state] : [state], events };
    }).finally(reservation.close);
    this.#events.logChange(updated.result, caller);
    return updated;
  }
}
