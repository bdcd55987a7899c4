/**
 * Runs decisions on tokens: read, decide, swap, and decide again after a conflict. A token has one round in flight, and
 * the decisions that arrive meanwhile share the next one. A front end therefore never conflicts with itself.
 */

import type { Logger } from "pino";
import type { Token, TokenMember, TokenRecord } from "#discovery/rules/cluster.ts";
import { isMintedToken } from "#discovery/rules/dns/domain-name.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { markResponseLost, markResponseSent } from "#discovery/rules/registration/confirm-founder.ts";
import type { TxnCondition } from "#etcd-api/client/keyspace.ts";
import { hasCode } from "#lib/errors.ts";
import type { Decide, Decision, Updated } from "../registry.ts";
import { isOutage, UNREACHABLE } from "../store.ts";
import { parseMeta } from "./meta.ts";
import type { StoreLink } from "./store-link.ts";
import { backOff } from "./timers.ts";
import { BASE_INDEX } from "./token-entry.ts";
import type { EtcdTokenReader, TokenVersion } from "./token-reader.ts";
import type { TokenSwapper } from "./token-swapper.ts";

/** An etcd member waits 5 s for the response to its registration, and must get the reason for a failure before then. */
const UPDATE_TIMEOUT_MS = 4500;
const ABSENT: TokenVersion = { revision: 0, modRevision: 0, entry: undefined, bytes: 0 };

interface PendingUpdate {
  /** Runs the decision. Its result is a function that resolves the request. */
  readonly decide: Decide<(index: number) => void>;
  readonly reject: (error: unknown) => void;
  /** `swapping` while a write that includes the decision may take effect. */
  phase: "waiting" | "swapping" | "timedOut";
}

export class TokenWriter {
  readonly #link: StoreLink;
  readonly #reader: EtcdTokenReader;
  readonly #swapper: TokenSwapper;
  readonly #queues = new Map<Token, { readonly updates: PendingUpdate[]; readonly drained: Promise<void> }>();

  constructor(link: StoreLink, reader: EtcdTokenReader, swapper: TokenSwapper) {
    this.#link = link;
    this.#reader = reader;
    this.#swapper = swapper;
  }

  /**
   * Queues a decision on a token.
   * @param isNew Whether the token was just minted, which saves the read.
   */
  update<T>(token: Token, decide: Decide<T>, isNew = false): Promise<Updated<T>> {
    const { promise, resolve, reject } = Promise.withResolvers<Updated<T>>();
    const update: PendingUpdate = {
      phase: "waiting",
      reject,
      decide: (state, nextIndex) => {
        const decision = decide(state, nextIndex);
        return { ...decision, result: (index) => resolve({ result: decision.result, index }) };
      },
    };
    const cancel = this.#link.timers.after(UPDATE_TIMEOUT_MS, () => {
      reject(
        update.phase === "swapping"
          ? this.#swapper.createUncertainError()
          : this.#link.createUnreachableError(),
      );
      update.phase = "timedOut";
    });
    const queue = this.#queues.get(token);
    if (queue !== undefined) queue.updates.push(update);
    else {
      const updates = [update];
      const drained = this.#reader.withPin(token, () => this.#drain(token, updates, isNew));
      this.#queues.set(token, { updates, drained });
    }
    return promise.finally(cancel);
  }

  /** Resolves when no update is left. */
  async settled(): Promise<void> {
    for (const { drained } of this.#queues.values()) await drained;
  }

  async #drain(token: Token, queue: PendingUpdate[], isNew: boolean): Promise<void> {
    if (isNew) await this.#runRound(token, queue.splice(0), ABSENT);
    while (queue.length > 0) {
      // Wait one turn to gather more updates. This also lets a response be sent before the write that records its
      // delivery.
      await this.#link.timers.nextTurn();
      await this.#runRound(token, queue.splice(0), this.#reader.getCached(token));
    }
    this.#queues.delete(token);
  }

  /**
   * Resolves or rejects every update that does not time out.
   * @param guess A version that may be out of date.
   */
  async #runRound(
    token: Token,
    updates: readonly PendingUpdate[],
    guess: TokenVersion | undefined,
  ): Promise<void> {
    let base = guess?.entry !== undefined || guess === ABSENT ? guess : undefined;
    let isCurrent = base === undefined || base === ABSENT;
    while (updates.some(isWanted)) {
      try {
        this.#link.checkUp();
        base = await this.#attempt(token, updates, base ?? (await this.#reader.read(token)), isCurrent);
        if (base === undefined) return;
        isCurrent = true;
      } catch (error) {
        if (!hasCode(error, UNREACHABLE)) {
          for (const { reject } of updates) reject(error);
          return;
        }
        await backOff(this.#link.timers);
        this.#link.metrics.retries.inc();
      }
    }
  }

  /**
   * Decides and swaps once. Returns the version on which to decide again, or undefined once the updates are settled.
   */
  async #attempt(
    token: Token,
    updates: readonly PendingUpdate[],
    base: TokenVersion,
    isCurrent: boolean,
  ): Promise<TokenVersion | undefined> {
    const entry = this.#reader.requireEntry(token, base);
    const floor = entry === undefined && !isMintedToken(token) ? await this.#readFloor() : undefined;
    const lastIndex = entry?.index ?? floor?.index ?? BASE_INDEX;
    const { state, index, answers } = decideAll(updates.filter(isWanted), entry?.state, lastIndex);
    if (state !== undefined && state !== entry?.state) {
      const guards = floor === undefined ? [] : [floor.guard];
      setPhase(updates, "swapping");
      const conflict = await this.#swapper
        .swap({ token, base, next: { index, state }, guards, isWanted: () => updates.some(isWanted) })
        .finally(() => setPhase(updates, "waiting"));
      if (conflict !== undefined) return conflict;
    } else if (!isCurrent) {
      // The decisions ran on a cached version, and no swap has confirmed it. A rejection or a repeated success could be
      // wrong, so read and decide again.
      return this.#reader.read(token);
    }
    for (const answer of answers) answer(index);
    return undefined;
  }

  /**
   * Reads the index floor for a new custom token. The guard fails if the token is created and forgotten before the
   * swap, which comparing its missing key would not reveal.
   */
  async #readFloor(): Promise<{ readonly index: number; readonly guard: TxnCondition }> {
    const key = this.#link.layout.meta;
    const [pair] = (await this.#reader.range({ key }, "members")).pairs;
    return { index: parseMeta(pair).indexFloor, guard: { key, modRevision: pair?.modRevision ?? 0 } };
  }
}

function isWanted({ phase }: PendingUpdate): boolean {
  return phase !== "timedOut";
}

function setPhase(updates: readonly PendingUpdate[], phase: PendingUpdate["phase"]): void {
  for (const update of updates) if (isWanted(update)) update.phase = phase;
}

/**
 * Runs each decision on the outcome of the previous one. Call the returned `answers` only once the last state is
 * stored.
 */
function decideAll(
  updates: readonly PendingUpdate[],
  stored: TokenRecord | undefined,
  lastIndex: number,
): { state: TokenRecord | undefined; index: number; answers: ((index: number) => void)[] } {
  let state = stored;
  let index = lastIndex;
  const answers = updates.map(({ decide, reject }) => {
    try {
      const { result, states = [], events = 0 } = decide(state, index + 1);
      state = states.at(-1) ?? state;
      index += events;
      return result;
    } catch (error) {
      return () => reject(error);
    }
  });
  return { state, index, answers };
}

// ---- registrations
// Stores a v3 registration in two writes. A complete token rejects the retry of a voting member that has received its
// response, but a front end can die between the commit and that response. The first write therefore marks the response
// as lost, which lets the member retry at another front end. The second write marks it as sent once it is on its way.

/** Runs any decision, and resolves after its first write. The parameters are those of `Registry.update`. */
export async function storeDecision<T>(
  writer: TokenWriter,
  logger: Logger,
  token: Token,
  decide: Decide<T>,
  stopping?: AbortSignal,
): Promise<Updated<T>> {
  const updated = await writer.update(token, (state, nextIndex) =>
    withResponseLost(decide(state, nextIndex)),
  );
  const { result, marked } = updated.result;
  // Skip the correction during shutdown, when a response can be lost without anybody reporting it.
  if (marked !== undefined && stopping?.aborted !== true) {
    writer.update(token, decideResponseSent(marked)).catch((error: unknown) => {
      if (isOutage(error)) return;
      const fields = { token: hashToken(token), id: marked.id, error };
      logger.warn(fields, "could not record whether a response was delivered");
    });
  }
  return { result, index: updated.index };
}

/** Marks the response as lost if the decision stores a v3 founder. A proxy or a v2 founder may retry anyway. */
function withResponseLost<T>({
  result,
  states = [],
  events = 0,
  registered,
}: Decision<T>): Decision<{ result: T; marked: TokenMember | undefined }> {
  const lost = registered && markResponseLost(states.at(-1), registered.id, registered.createdIndex);
  return { result: { result, marked: lost && registered }, states: lost ? [lost] : states, events };
}

function decideResponseSent({ id, createdIndex }: TokenMember): Decide<undefined> {
  return (state) => {
    const sent = markResponseSent(state, id, createdIndex);
    return { result: undefined, states: sent === undefined ? [] : [sent] };
  };
}
