/**
 * Handles every request that changes a token: it runs the rule on the current record, applies the storage limit, stores the
 * outcome, and logs it or the refusal. Every result, even a refusal, waits until the state it was based on is durable.
 */
import { RefusedError } from "#lib/errors.ts";
import type { ExpiryClock } from "#lib/time/expiry-clock.ts";
import type { Decision, Registry, Updated } from "../registry/registry.ts";
import type { Token, TokenCluster, TokenRecord } from "../rules/cluster.ts";
import { formatRefusal, toRefusedRegistration } from "../rules/registration/refused-registrations.ts";
import { type RuleOutcome } from "../rules/registration/register-member.ts";
import { TokenGoneError } from "../rules/rejection.ts";
import type { Caller, RegisterRequest } from "../rules/requests.ts";
import type { Moment, Rules } from "../rules/rule-inputs.ts";
import { applyExpiry, getCluster, isCluster, isExpired, toTombstoneAt } from "../rules/token-state.ts";
import { type EventLog, type RefusalEvent, type TokenChange } from "./event-log.ts";
import { checkNotStopping, type LiveTokens } from "./live-tokens.ts";
import type { RefusalWriter } from "./refusal-writer.ts";
import { type StorageLimit, type StorageReservation } from "./storage-limit.ts";

export interface ChangeRequest {
  readonly token: Token;
  readonly caller?: Caller | undefined;
  /** Whether the token was just minted, so that the store need not look for it. */
  readonly isNew?: boolean;
  /** The event that logs a refusal, or the registration whose refusal the token also keeps. Without it, none is logged. */
  readonly refusal?: RefusalEvent | RegisterRequest | undefined;
}

export interface ChangeOutcome extends RuleOutcome, Pick<Decision<unknown>, "registered"> {
  /**
   * How the storage limit treats the change. By default, it rejects one for which there is no room.
   * - `essential`: a cluster depends on it, so it may use room that is kept from other changes.
   * - `optional`: without room, the request succeeds and nothing is stored.
   * - `exempt`: it completes an earlier change, whose charge has included it.
   */
  readonly quota?: "essential" | "optional" | "exempt" | undefined;
}

/** Gets the state with expiry applied. It may run several times (see `Decide`), so it must have no side effects. */
type Rule<T> = (state: TokenRecord | undefined, moment: Moment) => T;

export interface TokenChangesOptions {
  readonly registry: Registry;
  readonly rules: Rules;
  readonly clock: ExpiryClock;
  readonly tokens: LiveTokens;
  readonly storage: StorageLimit;
  readonly events: EventLog;
  readonly refusals: RefusalWriter;
  readonly stopping: AbortSignal;
}

export class TokenChanges {
  readonly #options: TokenChangesOptions;

  constructor(options: TokenChangesOptions) {
    this.#options = options;
  }

  /** @throws RefusedError like the rule, `StorageReservation.charge` and `Registry.update`. */
  async apply<T extends ChangeOutcome>(request: ChangeRequest, rule: Rule<T>): Promise<Updated<T>> {
    const { registry, storage, events, stopping } = this.#options;
    const { token, caller, isNew = false } = request;
    checkNotStopping(stopping);
    const reservation = storage.createReservation(caller?.from);
    try {
      const { result, index } = await registry
        .update(token, (stored, nextIndex) => this.#decide(rule, reservation, stored, nextIndex), {
          isNew,
          stopping,
        })
        .finally(reservation.close);
      if (result.change !== undefined) events.logChange(result.change, caller);
      return { result: result.outcome, index };
    } catch (error) {
      return this.reject(request, error);
    }
  }

  #decide<T extends ChangeOutcome>(
    rule: Rule<T>,
    reservation: StorageReservation,
    stored: TokenRecord | undefined,
    nextIndex: number,
  ): Decision<{ outcome: T; change?: TokenChange }> {
    const { rules, clock } = this.#options;
    const { earliest, latest } = clock.read();
    const old = applyExpiry(rules, stored, earliest);
    const outcome = rule(old, { now: latest, nextIndex });
    const { state, events = 0, plan, registered, quota } = outcome;
    if (state === old || state === undefined) return { result: { outcome } };

    const after = getCluster(state);
    const isCreation = after !== undefined && after.createdIndex !== getCluster(old)?.createdIndex;
    const before = isCreation ? undefined : getCluster(old);
    try {
      if (after !== undefined && quota !== "exempt") reservation.charge(before, after, quota === "essential");
    } catch (error) {
      if (quota === "optional" && error instanceof RefusedError) return { result: { outcome } };
      throw error;
    }
    // A token that is created again can replace a cluster that has expired, but has not been deleted yet.
    const ended = isCreation ? getCluster(stored) : undefined;
    const states = ended === undefined ? [state] : [toTombstoneAt(rules, ended, earliest), state];
    return { result: { outcome, change: { before, after, ended, plan } }, states, events, registered };
  }

  /** Logs the error if it is a refusal, and throws it in any case. */
  async reject({ token, caller, isNew, refusal }: Partial<ChangeRequest>, error: unknown): Promise<never> {
    if (!(error instanceof RefusedError) || refusal === undefined) throw error;
    const subject = token === undefined || isNew ? undefined : { token };
    const fields = { code: error.code, reason: error.message };
    if (typeof refusal === "string") this.#options.events.logRefusal(refusal, subject, caller, fields);
    else await this.#recordRefusal(refusal, error);
    throw error;
  }

  /** Logs a rejected registration, and stores it in the token for its status page. */
  async #recordRefusal(request: RegisterRequest, error: RefusedError): Promise<void> {
    const { tokens, clock, events, refusals, stopping } = this.#options;
    // Anybody can replay a signed registration from another service (report_stale). Keep that off the token's page.
    const isOnlyLogged =
      error instanceof TokenGoneError || error.code === "dns_only" || error.code === "report_stale";
    const cluster = isOnlyLogged ? undefined : await tokens.findLive(request.token).catch(() => undefined);
    const refusal = toRefusedRegistration(request, error, clock.read().latest);
    const fields = { name: refusal.name, code: error.code, reason: formatRefusal(refusal) };
    events.logRefusal("registration refused", cluster ?? request, request, fields);
    if (cluster !== undefined && !stopping.aborted) await refusals.add(cluster, refusal);
  }

  /** Replaces an expired cluster with its tombstone. */
  async deleteExpired({ token, createdIndex }: TokenCluster, isLogged: boolean): Promise<void> {
    const { registry, rules, tokens, events, stopping } = this.#options;
    checkNotStopping(stopping);
    const { result } = await registry.update<TokenCluster | undefined>(token, (stored) => {
      const now = tokens.now();
      // Since the store was read, the token may have been extended, deleted or even created again.
      if (!isCluster(stored) || stored.createdIndex !== createdIndex || !isExpired(stored, now))
        return { result: undefined };
      return { result: stored, states: [toTombstoneAt(rules, stored, now)], events: 1 };
    });
    if (result !== undefined && isLogged) events.logExpiry(result);
  }
}
