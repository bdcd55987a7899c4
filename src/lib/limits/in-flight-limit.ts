/**
 * Limits work that cannot be evicted once it has begun, such as reads of the registry. Beyond the limit there is a reserve
 * of the same size for the networks that have little work in flight, so busy networks cannot lock others out. Pure.
 */

/** A network with this much work in flight cannot use the reserve. */
const RESERVE_PER_NETWORK_MAX = 16;

export class InFlightLimit {
  readonly #max: number;
  readonly #byNetwork = new Map<string, number>();
  #total = 0;

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns false if the work must be rejected. Otherwise, call `release` once when it has ended. */
  take(network: string): boolean {
    const own = this.#byNetwork.get(network) ?? 0;
    if (this.#total >= (own < RESERVE_PER_NETWORK_MAX ? 2 * this.#max : this.#max)) return false;
    this.#byNetwork.set(network, own + 1);
    this.#total++;
    return true;
  }

  release(network: string): void {
    const own = this.#byNetwork.get(network) ?? 0;
    if (own > 1) this.#byNetwork.set(network, own - 1);
    else this.#byNetwork.delete(network);
    this.#total--;
  }
}
