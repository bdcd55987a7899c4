/**
 * A timeout for waiting on another machine, which does not expire just because this process was paused. A plain timer
 * would, because after a pause Node runs overdue timers before it reads the input that has arrived in the meantime.
 */
import { clampTimerMs } from "./time/timer-ms.ts";

/** The time is counted in this many steps. A pause of any length uses up only one of them. */
const STEPS = 4;

export class IoTimeout {
  readonly #ms: number;
  /** Undefined once the timeout is cleared or has expired. */
  #onTimeout: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #expiry: NodeJS.Immediate | undefined;

  constructor(ms: number, onTimeout: () => void) {
    this.#ms = Math.ceil(clampTimerMs(ms));
    this.#onTimeout = onTimeout;
    this.#wait(0);
  }

  /**
   * Restarts the timeout, for example because the other side has made progress. It has no effect once the timeout has
   * been cleared or has expired.
   */
  refresh(): void {
    this.#stop();
    if (this.#onTimeout !== undefined) this.#wait(0);
  }

  clear(): void {
    this.#stop();
    this.#onTimeout = undefined;
  }

  #wait(step: number): void {
    if (step < STEPS)
      this.#timer = setTimeout(() => this.#wait(step + 1), Math.floor((this.#ms + step) / STEPS));
    // Node reads pending input before it runs an immediate.
    else this.#expiry = setImmediate(() => this.#expire());
  }

  #expire(): void {
    const onTimeout = this.#onTimeout;
    this.clear();
    onTimeout?.();
  }

  #stop(): void {
    clearTimeout(this.#timer);
    clearImmediate(this.#expiry);
  }
}
