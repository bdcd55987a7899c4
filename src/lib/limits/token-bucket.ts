/** A token-bucket rate limiter. Pure: the time is an argument. */
export class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #tokens: number;
  #updatedAt: number;

  /** @param burst The capacity. @param perSecond The refill rate. @param now The time in milliseconds. */
  constructor(burst: number, perSecond: number, now: number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1000;
    this.#tokens = burst;
    this.#updatedAt = now;
  }

  /** @returns false if there were too few tokens. The cost is deducted in either case. */
  take(now: number, cost = 1): boolean {
    this.#tokens = Math.min(this.#burst, this.#tokens + (now - this.#updatedAt) * this.#perMs) - cost;
    this.#updatedAt = now;
    return this.#tokens >= 0;
  }
}
