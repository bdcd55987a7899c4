/**
 * How many calls the gateway's clients have open together. To an etcd they are all one client, whose connection takes no more
 * than `--max-concurrent-streams`: who finds no place waits for one, first come, first served.
 */
export class CallPlaces {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(max: number) {
    this.#free = max;
  }

  /** Runs it when there is a place for it, and keeps that until `leave`. */
  enter(run: () => void): void {
    if (this.#free === 0) {
      this.#waiting.add(run);
      return;
    }
    this.#free -= 1;
    run();
  }

  /** @param run What entered: it is over, or waits no longer. */
  leave(run: () => void): void {
    if (this.#waiting.delete(run)) return;
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#free += 1;
      return;
    }
    this.#waiting.delete(next);
    // In a turn of its own: of thousands that are over at once, none runs within the other.
    setImmediate(next);
  }
}
