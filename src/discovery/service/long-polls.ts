/** The open long polls. Each ends when a change answers it, it times out, its token expires or its client disconnects. */
import { timerMs } from "#lib/timer-ms.ts";
import type { ClusterChange } from "../registry/change-listeners.ts";
import type { Freshness, Registry } from "../registry/registry.ts";
import type { Cluster, Token } from "../rules/cluster.ts";
import { isExpired, type Rules, tombstoneOf } from "../rules/cluster-rules.ts";
import { answerFromHistory } from "../rules/poll-answer.ts";
import type { TokenLookup, WaitOutcome, WaitRequest } from "./discovery-port.ts";
import { TokenWaiters } from "./token-waiters.ts";

export interface LongPollOptions {
  readonly registry: Pick<Registry, "listeners">;
  readonly rules: Rules;
  readonly find: (token: Token, freshness: Freshness) => Promise<TokenLookup>;
  /** Returns the time by which expiry is judged. */
  readonly now: () => number;
  readonly maxWaits: number | undefined;
}

interface LongPoll extends WaitRequest {
  /** The index at which the token was read. */
  readonly index: number;
  /** Without an outcome, the poll ends quietly. */
  readonly end: (outcome?: WaitOutcome) => void;
}

export class LongPolls {
  readonly #options: LongPollOptions;
  readonly #polls: TokenWaiters<LongPoll>;
  #isClosed = false;

  constructor(options: LongPollOptions) {
    this.#options = options;
    this.#polls = new TokenWaiters((poll) => poll.end(), options.maxWaits);
    options.registry.listeners.add((change, index) => this.#wake(change, index), {
      onReset: () => {
        for (const poll of this.#polls.all()) this.#reread(poll).catch(() => poll.end());
      },
    });
  }

  get size(): number {
    return this.#polls.size;
  }

  async wait(request: WaitRequest): Promise<WaitOutcome> {
    const found = await this.#options.find(request.token, request.waitIndex === 0 ? "current" : "watched");
    // The rest of this method must be synchronous, or the poll could miss a change.
    const { index } = found;
    if (found.type !== "live") return { type: "gone", tombstone: found.tombstone, index };
    const pinned = { ...request, waitIndex: request.waitIndex === 0 ? index + 1 : request.waitIndex };
    const answer = answerOf(found.cluster, pinned, index);
    if (answer !== undefined) return answer;
    if (this.#isClosed || request.signal.aborted) return { type: "quiet", index };
    return this.#open(found.cluster, pinned, index);
  }

  /** Ends all polls quietly, including later ones. */
  close(): void {
    this.#isClosed = true;
    this.#polls.evictAll();
  }

  #open(cluster: Cluster, request: WaitRequest, index: number): Promise<WaitOutcome> {
    const { now } = this.#options;
    const { promise, resolve } = Promise.withResolvers<WaitOutcome>();
    const end = (outcome: WaitOutcome = { type: "quiet", index }): void => {
      clearTimeout(timer);
      request.signal.removeEventListener("abort", endQuietly);
      this.#polls.delete(poll);
      resolve(outcome);
    };
    const poll = { ...request, index, end };
    const endQuietly = (): void => end();
    const onTimeout = (): void => {
      // The token may have been extended since it was read.
      if (isExpired(cluster, now())) this.#reread(poll).then(endQuietly, endQuietly);
      else end();
    };
    const lifeMs = (cluster.expiresAt ?? Number.POSITIVE_INFINITY) - now();
    const timer = setTimeout(onTimeout, timerMs(Math.min(request.timeoutMs, lifeMs))).unref();
    request.signal.addEventListener("abort", endQuietly);
    this.#polls.add(poll);
    return promise;
  }

  #wake({ token, before, after }: ClusterChange, index: number): void {
    for (const poll of this.#polls.of(token)) {
      // The read included its own index, which a new life of a token can share with the end of the previous one.
      if (index <= poll.index) continue;
      const outcome =
        after === undefined ? before && this.#gone(before, index) : answerOf(after, poll, index);
      if (outcome !== undefined) poll.end(outcome);
    }
  }

  async #reread(poll: LongPoll): Promise<void> {
    const found = await this.#options.find(poll.token, "current");
    const { index } = found;
    if (found.type !== "live") return poll.end({ type: "gone", tombstone: found.tombstone, index });
    // The client has counted members that were lost in a restore, or that belong to an earlier life of the token.
    if (index < poll.index || found.cluster.createdIndex > poll.index) return poll.end({ type: "stale" });
    const outcome = answerOf(found.cluster, poll, index);
    if (outcome !== undefined) poll.end(outcome);
  }

  #gone(cluster: Cluster, index: number): WaitOutcome {
    return { type: "gone", tombstone: tombstoneOf(this.#options.rules, cluster, this.#options.now()), index };
  }
}

function answerOf(cluster: Cluster, { id, waitIndex }: WaitRequest, index: number): WaitOutcome | undefined {
  const answer = answerFromHistory(cluster, id, waitIndex);
  if (answer.type === "none") return undefined;
  return answer.type === "stale" ? answer : { type: "event", member: answer.member, cluster, index };
}
