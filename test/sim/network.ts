/** Messages in flight. Each arrives at its own due time, so they can be reordered. */

/** The maximum latency, in units of time. */
export const TRAVEL_MAX = 255;

/** Messages beyond this number are dropped, which bounds a storm of duplicates. */
const UNDERWAY_MAX = 2000;

export class Network<T> {
  readonly #slots: T[][] = Array.from({ length: TRAVEL_MAX + 1 }, () => []);
  readonly #cuts: boolean[];
  readonly #members: number;
  #underway = 0;

  constructor(members: number) {
    this.#members = members;
    this.#cuts = Array.from({ length: (members + 1) ** 2 }, () => false);
  }

  /** Queues a message for the time `due`. Returns false if too many are in flight. */
  send(m: T, due: number): boolean {
    if (this.#underway >= UNDERWAY_MAX) return false;
    this.#slots[due % (TRAVEL_MAX + 1)]?.push(m);
    this.#underway++;
    return true;
  }

  /** Removes and returns the messages that are due. */
  arrivals(now: number): readonly T[] {
    const place = now % (TRAVEL_MAX + 1);
    const arrived = this.#slots[place] ?? [];
    if (arrived.length > 0) this.#slots[place] = [];
    this.#underway -= arrived.length;
    return arrived;
  }

  isCut(from: number, to: number): boolean {
    return this.#cuts[from * (this.#members + 1) + to] ?? false;
  }

  cut(from: number, to: number): void {
    this.#cuts[from * (this.#members + 1) + to] = true;
  }

  mend(): void {
    this.#cuts.fill(false);
  }
}
