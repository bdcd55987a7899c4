/** Follows the service's clock, so that a machine can report and announce however wrong its own clock is. */

/** The Date header has whole seconds and takes time to arrive, so the service's clock may be this far ahead of it. */
const UNCERTAINTY_MS = 2000;
/**
 * A larger step back means that the service's clock was corrected. Our stamps must then go back too, or the service
 * would reject them.
 */
const STEP_BACK_MS_MAX = 30_000;

/** All times are in milliseconds since 1970. */
export class ServiceClock {
  /** The service's time minus the monotonic clock's. */
  #offsetMs: number | undefined;
  #lastStamp = 0;

  /** Records the service's time from the Date header of a response that has just arrived. */
  observe(date: number): void {
    this.#offsetMs = date - performance.now();
  }

  /**
   * Returns the timestamp for the next message. It is later than the last one, unless the service's clock was
   * corrected.
   * @param ownTime This machine's time. It is more precise, so it is used if it agrees with the service's clock, or if
   * that clock is unknown.
   */
  stamp(ownTime: number): number {
    const estimate = this.#offsetMs === undefined ? ownTime : Math.floor(this.#offsetMs + performance.now());
    const time = Math.abs(ownTime - estimate) <= UNCERTAINTY_MS ? ownTime : estimate;
    const isCorrection = this.#lastStamp - time > STEP_BACK_MS_MAX;
    this.#lastStamp = isCorrection ? time : Math.max(time, this.#lastStamp + 1);
    return this.#lastStamp;
  }
}
