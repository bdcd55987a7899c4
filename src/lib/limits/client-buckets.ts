/**
 * Rate limits for clients. Each address has a token bucket, and so does each network, with `NETWORK_FACTOR` times the
 * size and rate. A client may spend its whole quota at once, and regains it gradually. Times are milliseconds on a
 * clock that never jumps.
 */
import { LRUCache } from "lru-cache";
import { type ClientLevel, identifyClient, NETWORK_FACTOR } from "./client.ts";
import { TokenBucket } from "./token-bucket.ts";

export interface ClientQuota {
  /** The size of an address's bucket. 0 means no limit. */
  readonly burst: number;
  /** The tokens that an address regains each second. */
  readonly perSecond: number;
  /**
   * The most addresses, and the most networks, to remember. Beyond that, the one that has been idle longest is
   * forgotten, and so regains its whole quota.
   */
  readonly clientsMax: number;
}

/** Keeps floating-point error from adding a whole second to a wait. */
const TOLERANCE_SECONDS = 1e-9;

export class ClientBuckets {
  readonly #addresses: Buckets;
  readonly #networks: Buckets;

  constructor(quota: ClientQuota) {
    this.#addresses = new Buckets(quota);
    this.#networks = new Buckets({
      ...quota,
      burst: NETWORK_FACTOR * quota.burst,
      perSecond: NETWORK_FACTOR * quota.perSecond,
    });
  }

  /**
   * Spends one token if the client has one.
   * @returns 0 if a token was spent, and otherwise the whole seconds until one is available.
   */
  take(ip: string, now: number): number {
    const seconds = this.getWaitSeconds(ip, now);
    if (seconds === 0) this.spend(ip, now, 1);
    return seconds;
  }

  /** Returns the whole seconds until both the address and its network have a token, or 0 if they have one now. */
  getWaitSeconds(ip: string, now: number): number {
    const { address, network } = identifyClient(ip);
    return Math.max(
      this.#addresses.getWaitSeconds(address, now),
      this.#networks.getWaitSeconds(network, now),
    );
  }

  /** Returns whether it is the address or the network that has run out of tokens, so that the error can say which. */
  findEmptyLevel(ip: string, now: number): ClientLevel {
    return this.#addresses.getWaitSeconds(identifyClient(ip).address, now) > 0 ? "address" : "network";
  }

  /** Spends tokens even if the client has too few. It then waits longer for the next one. */
  spend(ip: string, now: number, tokens: number): void {
    const { address, network } = identifyClient(ip);
    this.#addresses.spend(address, now, tokens);
    this.#networks.spend(network, now, tokens);
  }
}

/** The buckets of one level, by name. */
class Buckets {
  readonly #quota: ClientQuota;
  readonly #buckets: LRUCache<string, TokenBucket>;

  constructor(quota: ClientQuota) {
    this.#quota = quota;
    // The option `max` would allocate all entries at once.
    this.#buckets = new LRUCache({ maxSize: quota.clientsMax, sizeCalculation: () => 1 });
  }

  getWaitSeconds(name: string, now: number): number {
    const left = this.#buckets.get(name)?.getTokens(now) ?? 1;
    if (left >= 1) return 0;
    return Math.max(0, Math.ceil((1 - left) / this.#quota.perSecond - TOLERANCE_SECONDS));
  }

  spend(name: string, now: number, tokens: number): void {
    const { burst, perSecond } = this.#quota;
    if (burst === 0) return;
    let bucket = this.#buckets.get(name);
    if (bucket === undefined) {
      bucket = new TokenBucket(burst, perSecond, now);
      this.#buckets.set(name, bucket);
    }
    bucket.take(now, tokens);
  }
}
