/**
 * A token bucket for each client address. A client may spend its whole quota at once, and regains it gradually.
 * Times are milliseconds on a clock that never jumps.
 */
import { LRUCache } from "lru-cache";
import { clientKey } from "./per-client-limit.ts";
import { TokenBucket } from "./token-bucket.ts";

export interface ClientQuota {
  /** The size of a bucket. 0 means no limit. */
  readonly burst: number;
  /** The tokens that a client regains each second. */
  readonly perSecond: number;
  /** Beyond this number, the client that has been idle longest regains its whole quota. */
  readonly clientsMax: number;
}

/** Keeps floating-point error from adding a whole second to a wait. */
const TOLERANCE_SECONDS = 1e-9;

export class ClientBuckets {
  readonly quota: ClientQuota;
  readonly #buckets: LRUCache<string, TokenBucket>;

  constructor(quota: ClientQuota) {
    this.quota = quota;
    // The option `max` would allocate all entries at once.
    this.#buckets = new LRUCache({ maxSize: quota.clientsMax, sizeCalculation: () => 1 });
  }

  /** Spends one token, if the client has one. @returns 0 if it had, otherwise the whole seconds until it has. */
  take(address: string, now: number): number {
    const seconds = this.secondsUntil(address, now);
    if (seconds === 0) this.spend(address, now, 1);
    return seconds;
  }

  /** Returns the whole seconds until the client has `tokens` tokens, or 0 if it has them now. */
  secondsUntil(address: string, now: number, tokens = 1): number {
    const left = this.#buckets.get(clientKey(address))?.tokensAt(now) ?? tokens;
    if (left >= tokens) return 0;
    return Math.max(0, Math.ceil((tokens - left) / this.quota.perSecond - TOLERANCE_SECONDS));
  }

  /** Spends tokens even if the client has too few. It then waits longer for the next one. */
  spend(address: string, now: number, tokens: number): void {
    const { burst, perSecond } = this.quota;
    if (burst === 0) return;
    const client = clientKey(address);
    let bucket = this.#buckets.get(client);
    if (bucket === undefined) {
      bucket = new TokenBucket(burst, perSecond, now);
      // An address from a header is a substring, which keeps the whole header in memory. Its clone does not.
      this.#buckets.set(structuredClone(client), bucket);
    }
    bucket.take(now, tokens);
  }
}
