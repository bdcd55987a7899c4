/**
 * The Raft clock. If the process was paused, it skips the missed ticks and ticks only once, after the queued messages
 * have been read. A queued heartbeat can then prevent a needless election.
 */

/** A tick is late after this many intervals. */
const LATE_INTERVALS = 1.5;

export class Ticker {
  readonly #intervalMs: number;
  readonly #onTick: (sinceLastMs: number) => void;
  #lastAt = 0;
  #timer: NodeJS.Timeout | undefined = undefined;
  #lateTick: NodeJS.Immediate | undefined = undefined;

  constructor(intervalMs: number, onTick: (sinceLastMs: number) => void) {
    this.#intervalMs = intervalMs;
    this.#onTick = onTick;
  }

  start(): void {
    this.#lastAt = performance.now();
    this.#timer = setInterval(() => {
      const now = performance.now();
      const since = now - this.#lastAt;
      this.#lastAt = now;
      if (since < LATE_INTERVALS * this.#intervalMs) this.#onTick(since);
      else this.#lateTick = setImmediate(this.#onTick, since);
    }, this.#intervalMs);
  }

  stop(): void {
    clearInterval(this.#timer);
    clearImmediate(this.#lateTick);
  }
}
