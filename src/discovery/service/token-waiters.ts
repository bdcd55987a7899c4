/** A bounded set of long polls or v3 watches, indexed by the token that they wait on. */

import { FairPool } from "#lib/limits/fair-pool.ts";
import type { Logger } from "#lib/log/logger.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { Token } from "../rules/cluster.ts";

/** Enough for the largest cluster, 1,000 members, and all its proxies. Waking a poll takes about 85 µs (measured). */
const PER_TOKEN_MAX = 2000;
const TOTAL_MAX = 100_000;

const NONE: readonly never[] = [];

export class TokenWaiters<Waiter extends { readonly token: Token }> {
  readonly #all = new FairPool<Waiter>();
  readonly #byToken = new Map<Token, Set<Waiter>>();
  readonly #evict: (waiter: Waiter) => void;
  readonly #warn: ReturnType<typeof createThrottledLog>;

  /**
   * @param evict Called with the oldest waiter of a token that has too many, or with the oldest waiter of the heaviest
   * client if the total is exceeded. It must `delete` the waiter and make its client retry.
   */
  constructor(evict: (waiter: Waiter) => void, logger: Logger) {
    this.#evict = evict;
    this.#warn = createThrottledLog((msg, fields) => logger.warn(msg, fields));
  }

  get size(): number {
    return this.#all.size;
  }

  add(waiter: Waiter, from = ""): void {
    const onToken = this.#byToken.get(waiter.token) ?? new Set();
    this.#byToken.set(waiter.token, onToken.add(waiter));
    this.#all.add(waiter, from);
    if (onToken.size > PER_TOKEN_MAX) this.#evictOldest(onToken, from, PER_TOKEN_MAX);
    if (this.#all.size > TOTAL_MAX) this.#evictOldest(this.#all.heaviest, from, TOTAL_MAX);
  }

  delete(waiter: Waiter): void {
    this.#all.delete(waiter);
    const onToken = this.#byToken.get(waiter.token);
    onToken?.delete(waiter);
    if (onToken?.size === 0) this.#byToken.delete(waiter.token);
  }

  /** Returns a token's waiters, oldest first. They may be deleted during iteration. */
  getByToken(token: Token): Iterable<Waiter> {
    return this.#byToken.get(token) ?? NONE;
  }

  all(): Iterable<Waiter> {
    return this.#all.values();
  }

  #evictOldest([oldest]: ReadonlySet<Waiter>, newcomer: string, limit: number): void {
    this.#warn("too many long polls or watches; ending an old one for each new one", {
      "remote-addr": newcomer,
      limit,
    });
    if (oldest !== undefined) this.#evict(oldest);
  }
}
