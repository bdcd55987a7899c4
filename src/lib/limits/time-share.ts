/**
 * Keeps long work for clients from blocking heartbeats and other tasks. The work gets one time slice per turn of the
 * event loop, and the rest waits for the next turn.
 */

/** The time for such work in each turn. It may delay a heartbeat by this much. */
const SLICE_MS = 10;
/** Shorter work is not counted. Most reads are shorter, and their number per turn is bounded. */
const SHORT_MS = 1;

export class TimeShare {
  readonly #waiting: (() => void)[] = [];
  #usedMs = 0;
  #isScheduled = false;

  /** Whether this turn has time left and no work is queued. */
  get hasTime(): boolean {
    return this.#usedMs < SLICE_MS && this.#waiting.length === 0;
  }

  /** Records time that the caller has just used. */
  spent(ms: number): void {
    if (ms < SHORT_MS) return;
    this.#usedMs += ms;
    this.#schedule();
  }

  /** Uses up this turn's slice, so that finished output can be sent before more is produced. */
  endTurn(): void {
    this.spent(SLICE_MS);
  }

  /** Queues work for a later turn, in order. */
  whenTime(work: () => void): void {
    this.#waiting.push(work);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isScheduled = false;
    this.#usedMs = 0;
    while (this.#usedMs < SLICE_MS) {
      const work = this.#waiting.shift();
      if (work === undefined) return;
      const startedAt = performance.now();
      work();
      this.#usedMs += performance.now() - startedAt;
    }
    this.#schedule();
  }
}
