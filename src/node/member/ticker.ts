/**
 * Ticks as time passes. After the process has stood still (a stopped container, a long pause) there is one tick, not all
 * that were missed: the messages that have come meanwhile are to be read before an election is begun.
 */
export class Ticker {
  private readonly intervalMs: number;
  private readonly onTick: (sinceLastMs: number) => void;
  private lastAt = 0;
  private timer: NodeJS.Timeout | undefined = undefined;

  constructor(intervalMs: number, onTick: (sinceLastMs: number) => void) {
    this.intervalMs = intervalMs;
    this.onTick = onTick;
  }

  start(): void {
    this.lastAt = performance.now();
    this.timer = setInterval(() => {
      const now = performance.now();
      const since = now - this.lastAt;
      this.lastAt = now;
      this.onTick(since);
    }, this.intervalMs);
  }

  stop(): void {
    clearInterval(this.timer);
  }
}
