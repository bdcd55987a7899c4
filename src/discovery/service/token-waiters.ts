/** The long polls or the v3 watches, indexed by the token that they wait on. */

import type { Logger } from "pino";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { WAITERS_PER_TOKEN_MAX } from "../config/limits.ts";
import type { Token } from "../rules/cluster.ts";

const NONE: readonly never[] = [];

export class TokenWaiters<Waiter extends { readonly token: Token }> {
  readonly #all = new Set<Waiter>();
  readonly #byToken = new Map<Token, Set<Waiter>>();
  readonly #evict: (waiter: Waiter) => void;
  readonly #warn: ReturnType<typeof createThrottledLog>;

  /**
   * @param evict Called with the oldest waiter of a token that has too many. It must `delete` the waiter and make its
   * client retry.
   */
  constructor(evict: (waiter: Waiter) => void, logger: Logger) {
    this.#evict = evict;
    this.#warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
  }

  get size(): number {
    return this.#all.size;
  }

  add(waiter: Waiter, from = ""): void {
    const onToken = this.#byToken.get(waiter.token) ?? new Set();
    this.#byToken.set(waiter.token, onToken.add(waiter));
    this.#all.add(waiter);
    if (onToken.size <= WAITERS_PER_TOKEN_MAX) return;
    this.#warn(
      { "remote-addr": from, limit: WAITERS_PER_TOKEN_MAX },
      "too many long polls or watches; ending an old one for each new one",
    );
    const [oldest = waiter] = onToken;
    this.#evict(oldest);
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
}
