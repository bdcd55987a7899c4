/** Milliseconds that never run backwards, because the scheduler outlives any fake clock of code that shares the thread. */
export class SteadyClock {
  #lastReading = 0;
  #elapsedMs = 0;

  now(): number {
    const reading = performance.now();
    this.#elapsedMs += Math.abs(reading - this.#lastReading);
    this.#lastReading = reading;
    return this.#elapsedMs;
  }

  /** Does nothing if that time has already passed. */
  advanceTo(time: number): void {
    this.#elapsedMs = Math.max(this.now(), time);
  }
}
