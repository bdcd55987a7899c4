/**
 * Limits the truncated replies that are sent to flooding networks. Sending is the most expensive part of a query, so
 * replying to a whole flood would delay other networks.
 */
import { TokenBucket } from "#lib/limits/token-bucket.ts";

const BURST = 500;
const PER_SECOND = 5000;

export class TruncationBudget {
  readonly #bucket = new TokenBucket(BURST, PER_SECOND, performance.now());

  /** Returns false if the query must be dropped. */
  take(): boolean {
    const now = performance.now();
    return this.#bucket.getTokens(now) >= 1 && this.#bucket.take(now);
  }
}
