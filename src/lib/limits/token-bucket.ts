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

  /** Returns the tokens that are left. The number is negative if more were taken than there were. */
  getTokens(now: number): number {
    return Math.min(this.#burst, this.#tokens + (now - this.#updatedAt) * this.#perMs);
  }

  /** Takes `cost` tokens, even if the bucket has too few. Returns false in that case. */
  take(now: number, cost = 1): boolean {
    this.#tokens = this.getTokens(now) - cost;
    this.#updatedAt = now;
    return this.#tokens >= 0;
  }
}
