/**
 * Decides when heavy clients must leave the event loop idle for a light client. Fair queueing alone is not enough,
 * because one write needs several turns of the loop, and would wait behind a heavy client in each of them. Pure: the
 * time is an argument.
 */
import { TokenBucket } from "./token-bucket.ts";

/** The allowance of a light address. An address is heavy while its own work takes more time than this. */
const LIGHT = { burstMs: 30, msPerSecond: 100 };
/** A light client counts as active for this long after its work has begun. */
export const ACTIVE_MS = 40;
/**
 * While a light client is active, heavy clients rest this many times as long as they work, but never longer than
 * `REST_MS_MAX`.
 */
const REST_FACTOR = 2;
const REST_MS_MAX = 500;

/** The time that a client may use without becoming heavy. */
class Allowance {
  isSpent = false;
  readonly #burstMs: number;
  readonly #bucket: TokenBucket;

  /** @param addresses The size, as a multiple of one address's allowance. */
  constructor(addresses: number, now: number) {
    this.#burstMs = addresses * LIGHT.burstMs;
    this.#bucket = new TokenBucket(this.#burstMs, addresses * LIGHT.msPerSecond, now);
  }

  /** Clears `isSpent`, but only once the allowance has refilled completely. */
  refresh(now: number): void {
    this.isSpent &&= this.#bucket.getTokens(now) < this.#burstMs;
  }

  spend(now: number, ms: number): void {
    // The debt is limited, so that a client soon counts as light again.
    const cost = Math.min(ms, this.#bucket.getTokens(now) + this.#burstMs);
    if (!this.#bucket.take(now, cost)) this.isSpent = true;
  }
}

/**
 * The time that a network's light addresses have used recently. If they use too much together, all of them count as
 * heavy. An address that is heavy on its own is left out of the sum, so that it does not cost the other addresses in
 * its network their priority.
 */
export class NetworkUsage {
  readonly allowance: Allowance;
  /** Until this time, the network's heavy addresses give way to one of its light addresses. */
  activeUntil = 0;

  constructor(now: number) {
    // Twice an address's allowance: an address uses up its own allowance before it counts as heavy, and that must leave
    // enough for the other addresses.
    this.allowance = new Allowance(2, now);
  }
}

/** One address's recent use of time. */
export class AddressUsage {
  readonly allowance: Allowance;
  readonly network: NetworkUsage;

  constructor(now: number, network = new NetworkUsage(now)) {
    this.allowance = new Allowance(1, now);
    this.network = network;
  }

  get isHeavy(): boolean {
    return this.allowance.isSpent || this.network.allowance.isSpent;
  }
}

/** All times are in milliseconds. */
export class LightClientPriority {
  #light: AddressUsage | undefined;
  #activeUntil = 0;
  #restsUntil = 0;

  /** Records that a client's work begins. */
  recordStart(client: AddressUsage, now: number): void {
    const { allowance, network } = client;
    allowance.refresh(now);
    network.allowance.refresh(now);
    if (allowance.isSpent) return;
    if (network.allowance.isSpent) {
      network.activeUntil = now + ACTIVE_MS;
      return;
    }
    this.#light = client;
    this.#activeUntil = now + ACTIVE_MS;
  }

  /** Records a client's own work. */
  recordWork(client: AddressUsage, now: number, ms: number): void {
    // Charge the enforced rest as well. Otherwise a client would become light just because it is being held back.
    const cost = this.mustYield(client, now) ? ms * (1 + REST_FACTOR) : ms;
    if (!client.allowance.isSpent) client.network.allowance.spend(now, cost);
    client.allowance.spend(now, cost);
    this.recordOverhead(client, now, ms);
  }

  /**
   * Records time that the client has probably caused. It makes heavy clients rest longer, but is not taken from the
   * allowance, because an estimate must not make a client heavy.
   */
  recordOverhead(client: AddressUsage, now: number, ms: number): void {
    if (this.mustYield(client, now))
      this.#restsUntil = Math.min(Math.max(this.#restsUntil, now) + ms * REST_FACTOR, now + REST_MS_MAX);
  }

  /** Whether the client is heavy while another, light one is active. */
  mustYield(client: AddressUsage, now: number): boolean {
    return now < this.#getYieldEnd(client);
  }

  /** Returns how long the client must wait before it tries again, or 0 if it may work now. */
  getRestMs(client: AddressUsage, now: number): number {
    return Math.max(0, Math.min(this.#restsUntil, this.#getYieldEnd(client)) - now);
  }

  #getYieldEnd(client: AddressUsage): number {
    const forAnybody = client.isHeavy && client !== this.#light ? this.#activeUntil : 0;
    const forNeighbour = client.allowance.isSpent ? client.network.activeUntil : 0;
    return Math.max(forAnybody, forNeighbour);
  }
}
