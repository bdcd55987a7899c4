/**
 * A clock in milliseconds that never runs backwards, even if `performance.now()` does. That can happen when other code
 * on the thread installs or removes a fake clock while the scheduler lives on.
 */
export class SteadyClock {
  #lastReading = 0;
  #elapsedMs = 0;

  now(): number {
    const reading = performance.now();
    this.#elapsedMs += Math.abs(reading - this.#lastReading);
    this.#lastReading = reading;
    return this.#elapsedMs;
  }

  /** Moves the clock forward to `time`. Does nothing if that time has already passed. */
  advanceTo(time: number): void {
    this.#elapsedMs = Math.max(this.now(), time);
  }
}
