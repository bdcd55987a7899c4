/** Messages in flight. Each arrives at its own due time, so they can be reordered. */

/** The maximum latency, in units of time. */
export const LATENCY_MAX = 255;

/** Messages beyond this number are dropped, which bounds a storm of duplicates. */
const IN_FLIGHT_MAX = 2000;

export class Network<T> {
  readonly #slots: T[][] = Array.from({ length: LATENCY_MAX + 1 }, () => []);
  readonly #cuts: boolean[];
  readonly #members: number;
  #inFlight = 0;

  constructor(members: number) {
    this.#members = members;
    this.#cuts = Array.from({ length: (members + 1) ** 2 }, () => false);
  }

  /** Queues a message for the time `due`. Returns false if too many are in flight. */
  send(m: T, due: number): boolean {
    if (this.#inFlight >= IN_FLIGHT_MAX) return false;
    this.#slots[due % (LATENCY_MAX + 1)]?.push(m);
    this.#inFlight++;
    return true;
  }

  /** Removes and returns the messages that are due. */
  takeArrivals(now: number): readonly T[] {
    const slot = now % (LATENCY_MAX + 1);
    const arrived = this.#slots[slot] ?? [];
    if (arrived.length > 0) this.#slots[slot] = [];
    this.#inFlight -= arrived.length;
    return arrived;
  }

  isCut(from: number, to: number): boolean {
    return this.#cuts[from * (this.#members + 1) + to] ?? false;
  }

  cut(from: number, to: number): void {
    this.#cuts[from * (this.#members + 1) + to] = true;
  }

  heal(): void {
    this.#cuts.fill(false);
  }
}
