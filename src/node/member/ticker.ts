/**
 * The Raft clock. After a pause of the process it ticks once and skips the missed ticks, so that queued messages are
 * read before an election can start.
 */
export class Ticker {
  readonly #intervalMs: number;
  readonly #onTick: (sinceLastMs: number) => void;
  #lastAt = 0;
  #timer: NodeJS.Timeout | undefined = undefined;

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
      this.#onTick(since);
    }, this.#intervalMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}
