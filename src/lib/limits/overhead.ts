/**
 * Divides the busy time that no lane has measured, such as Node's parsers, Raft and garbage collection, between the
 * clients that have run recently. Pure.
 */

/**
 * A client is charged at most this multiple of its measured time. Any overhead beyond that probably has another cause.
 */
const FACTOR_MAX = 5;
/**
 * Work keeps causing overhead for a while after it has run. So a client's weight is not reset by `divide`, but
 * multiplied by `factor` each time, and dropped once it is down to `msMin`.
 */
const FADING = { factor: 0.8, msMin: 0.01 };

export class Overhead<Payer> {
  /** The recently measured time of each client. */
  readonly #recent = new Map<Payer, number>();
  #measuredMs = 0;
  #lastBusyMs = 0;

  /** Records the measured time of a piece of work. */
  record(payer: Payer, ms: number): void {
    this.#recent.set(payer, (this.#recent.get(payer) ?? 0) + ms);
    this.#measuredMs += ms;
  }

  /** Records time that has been charged in advance, so that it is not charged again. */
  deduct(ms: number): void {
    this.#measuredMs += ms;
  }

  /**
   * Returns each client's share of the unmeasured time since the last call.
   * @param busyMs The thread's total busy time.
   * @param isChargedFirst If this is true for some clients, all of the time is divided among those clients.
   */
  divide(busyMs: number, isChargedFirst: (payer: Payer) => boolean): [payer: Payer, ms: number][] {
    const unmeasuredMs = busyMs - this.#lastBusyMs - this.#measuredMs;
    this.#lastBusyMs = busyMs;
    this.#measuredMs = 0;
    const all = [...this.#recent];
    for (const [payer, ms] of all) {
      if (ms > FADING.msMin) this.#recent.set(payer, ms * FADING.factor);
      else this.#recent.delete(payer);
    }
    if (unmeasuredMs <= 0) return [];
    const first = all.filter(([payer]) => isChargedFirst(payer));
    const payers = first.length > 0 ? first : all;
    const factor = Math.min(unmeasuredMs / payers.reduce((sum, [, ms]) => sum + ms, 0), FACTOR_MAX);
    return payers.map(([payer, ms]) => [payer, ms * factor]);
  }
}
