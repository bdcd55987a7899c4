/**
 * Decides when heavy clients must leave the event loop idle for a light one. Fair order alone is not enough, because
 * one write needs several turns of the loop, and would wait for a heavy client in each. Pure: the time is an argument.
 */
import { TokenBucket } from "./token-bucket.ts";

/** A client is heavy while its own work takes more than this. */
const LIGHT = { burstMs: 30, msPerSecond: 100 };
/** A light client counts as active for this long after its work has begun. */
const ACTIVE_MS = 40;
/** Meanwhile, heavy clients rest this many times as long as they work, but never longer than the maximum. */
const REST_FACTOR = 2;
const REST_MS_MAX = 500;

/** One client's recent use of time. */
export class Usage {
  readonly allowance: TokenBucket;
  isHeavy = false;

  constructor(now: number) {
    this.allowance = new TokenBucket(LIGHT.burstMs, LIGHT.msPerSecond, now);
  }
}

/** All times are in milliseconds. */
export class RightOfWay {
  #light: Usage | undefined;
  #activeUntil = 0;
  #restsUntil = 0;

  /** Records that a client's work begins. */
  began(client: Usage, now: number): void {
    client.isHeavy &&= client.allowance.tokensAt(now) < LIGHT.burstMs;
    if (client.isHeavy) return;
    this.#light = client;
    this.#activeUntil = now + ACTIVE_MS;
  }

  /** Records a client's own work. */
  used(client: Usage, now: number, ms: number): void {
    const { allowance } = client;
    // Counting the rest keeps a client from becoming light just because it is held back.
    const cost = this.yields(client, now) ? ms * (1 + REST_FACTOR) : ms;
    // The debt is limited, so that a client soon counts as light again.
    if (!allowance.take(now, Math.min(cost, allowance.tokensAt(now) + LIGHT.burstMs))) client.isHeavy = true;
    this.caused(client, now, ms);
  }

  /** Records time that the client has probably caused. A guess must not make a client heavy. */
  caused(client: Usage, now: number, ms: number): void {
    if (this.yields(client, now))
      this.#restsUntil = Math.min(Math.max(this.#restsUntil, now) + ms * REST_FACTOR, now + REST_MS_MAX);
  }

  /** Whether the client is heavy while another, light one is active. */
  yields(client: Usage, now: number): boolean {
    return client.isHeavy && client !== this.#light && now < this.#activeUntil;
  }

  /** How long the client must wait before it asks again, or 0 if it may work. */
  restMs(client: Usage, now: number): number {
    return this.yields(client, now) ? Math.max(0, Math.min(this.#restsUntil, this.#activeUntil) - now) : 0;
  }
}
