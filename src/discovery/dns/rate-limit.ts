/**
 * Response rate limiting (RRL, as in BIND and Knot) for UDP, where source addresses can be forged.
 *
 * A network over its limit gets empty truncated replies. They amplify nothing, and a real client retries over TCP at
 * once. BIND drops every second reply instead, which makes Go's resolver wait 5 s. We drop replies only in a
 * flood that would delay other networks (truncation-budget.ts).
 *
 * Each network has a token bucket, stored as the time at which it is full again. Threads share the table without locks,
 * so a race may allow one extra reply.
 */
import { fnvHashText } from "#lib/bytes/fnv.ts";
import { identifyNetwork } from "#lib/limits/client.ts";

/**
 * The maximum number of networks that are tracked. A full bucket needs no slot. When slots collide, one network's
 * bucket is reset.
 */
const SLOTS = 65_536;
const WINDOW_MS = 1_000;

/** The buckets, in shared memory. */
export interface RateTable {
  /** Random, so that an attacker cannot choose networks that collide. */
  readonly seed: number;
  /** The hash of the network in each slot. */
  readonly networks: Uint32Array;
  /** When each bucket is full again, in milliseconds. */
  readonly fullAt: Float64Array;
}

/** @param slots A power of two. */
export function createRateTable(seed: number, slots = SLOTS): RateTable {
  return {
    seed,
    networks: new Uint32Array(new SharedArrayBuffer(slots * Uint32Array.BYTES_PER_ELEMENT)),
    fullAt: new Float64Array(new SharedArrayBuffer(slots * Float64Array.BYTES_PER_ELEMENT)),
  };
}

export class ResponseRateLimiter {
  readonly #costMs: number;
  readonly #table: RateTable;

  /** @param perSecond Replies per second for each network, at least 1. This is also the burst size. */
  constructor(perSecond: number, table: RateTable) {
    this.#costMs = WINDOW_MS / perSecond;
    this.#table = table;
  }

  /** Returns whether the client may get a full reply. All threads must read `nowMs` from the same clock. */
  allow(address: string, nowMs: number): boolean {
    const { fullAt, networks } = this.#table;
    const network = fnvHashText(identifyNetwork(address), this.#table.seed);
    const slot = this.#chooseSlot(network, nowMs);
    const known = networks[slot] === network ? (fullAt[slot] ?? 0) : 0;
    // The extra half reply absorbs floating-point error.
    const latest = nowMs + WINDOW_MS + this.#costMs / 2;
    // A stored time after `latest` means that the clock was set back.
    const full = (known > nowMs && known <= latest ? known : nowMs) + this.#costMs;
    if (full > latest) return false;
    networks[slot] = network;
    fullAt[slot] = full;
    return true;
  }

  /** Picks one of two slots, preferring the network's current slot and then a free one. */
  #chooseSlot(network: number, nowMs: number): number {
    const { fullAt, networks } = this.#table;
    const mask = networks.length - 1;
    const first = network & mask;
    const second = (network >>> 16) & mask;
    if (networks[first] === network) return first;
    if (networks[second] === network) return second;
    return (fullAt[first] ?? 0) <= nowMs ? first : second;
  }
}
