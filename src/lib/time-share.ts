/**
 * Long work for clients shares the event loop with all else that this process does, heartbeats above all: in one turn of
 * the loop it gets a slice of time, and what is left waits for the next.
 */

/** Of each turn: a heartbeat may be so late by it. */
const SLICE_MS = 10;
/** What is shorter is not counted: most reads are, and a turn has only so many of them. */
const SHORT_MS = 1;

export class TimeShare {
  readonly #waiting: (() => void)[] = [];
  #usedMs = 0;
  #isPlanned = false;

  /** Whether this turn has time left, and nobody waits for it. */
  get hasTime(): boolean {
    return this.#usedMs < SLICE_MS && this.#waiting.length === 0;
  }

  /** So much was just used. */
  spent(ms: number): void {
    if (ms < SHORT_MS) return;
    this.#usedMs += ms;
    this.#plan();
  }

  /** What is left of this turn is for others: what was just done can leave before more is. */
  endTurn(): void {
    this.spent(SLICE_MS);
  }

  /** Does it when there is time, after what waits already. */
  whenTime(work: () => void): void {
    this.#waiting.push(work);
    this.#plan();
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isPlanned = false;
    this.#usedMs = 0;
    while (this.#usedMs < SLICE_MS) {
      const work = this.#waiting.shift();
      if (work === undefined) return;
      const startedAt = performance.now();
      work();
      this.#usedMs += performance.now() - startedAt;
    }
    this.#plan();
  }
}
