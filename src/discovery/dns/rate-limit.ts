/**
 * Response rate limiting (RRL, as in BIND and Knot) for UDP, where source addresses can be forged.
 *
 * A network over its limit gets empty truncated replies. They amplify nothing, and a real client retries over TCP at
 * once. BIND drops every second reply instead, which makes Go's resolver wait 5 s. We drop replies only in a
 * flood that would delay other networks (server-udp.ts).
 *
 * Each network has a token bucket, stored as the time at which it is full again.
 */
import { randomInt } from "node:crypto";
import { fnvHashText } from "#lib/bytes/fnv.ts";
import { identifyNetwork } from "#lib/limits/client.ts";

/**
 * The maximum number of networks that are tracked. A full bucket needs no slot. When slots collide, one network's
 * bucket is reset.
 */
const SLOTS = 65_536;
const WINDOW_MS = 1_000;

export class ResponseRateLimiter {
  readonly #costMs: number;
  readonly #seed: number;
  /** The hash of the network in each slot. */
  readonly #networks: Uint32Array;
  /** When each bucket is full again, in milliseconds. */
  readonly #fullAt: Float64Array;

  /**
   * @param perSecond Replies per second for each network, at least 1. This is also the burst size.
   * @param seed Random, so that an attacker cannot choose networks that collide.
   * @param slots A power of two.
   */
  constructor(perSecond: number, seed = randomInt(2 ** 32), slots = SLOTS) {
    this.#costMs = WINDOW_MS / perSecond;
    this.#seed = seed;
    this.#networks = new Uint32Array(slots);
    this.#fullAt = new Float64Array(slots);
  }

  /** Returns whether the client may get a full reply. */
  allow(address: string, nowMs: number): boolean {
    const network = fnvHashText(identifyNetwork(address), this.#seed);
    const slot = this.#chooseSlot(network, nowMs);
    const known = this.#networks[slot] === network ? (this.#fullAt[slot] ?? 0) : 0;
    // The extra half reply absorbs floating-point error.
    const latest = nowMs + WINDOW_MS + this.#costMs / 2;
    // A stored time after `latest` means that the clock was set back.
    const full = (known > nowMs && known <= latest ? known : nowMs) + this.#costMs;
    if (full > latest) return false;
    this.#networks[slot] = network;
    this.#fullAt[slot] = full;
    return true;
  }

  /** Picks one of two slots, preferring the network's current slot and then a free one. */
  #chooseSlot(network: number, nowMs: number): number {
    const mask = this.#networks.length - 1;
    const first = network & mask;
    const second = (network >>> 16) & mask;
    if (this.#networks[first] === network) return first;
    if (this.#networks[second] === network) return second;
    return (this.#fullAt[first] ?? 0) <= nowMs ? first : second;
  }
}
