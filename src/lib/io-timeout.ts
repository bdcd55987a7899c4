/**
 * A timeout for waiting on another machine, which does not blame that machine for a pause of this process. A plain timer
 * would, because Node runs overdue timers before it reads the input that arrived meanwhile.
 */
import { timerMs } from "./timer-ms.ts";

/** The time is counted in this many steps. A pause of any length uses up only one of them. */
const STEPS = 4;

export class IoTimeout {
  readonly #ms: number;
  /** Undefined once the timeout is cleared or has expired. */
  #onTimeout: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;
  #expiry: NodeJS.Immediate | undefined;

  constructor(ms: number, onTimeout: () => void) {
    this.#ms = Math.ceil(timerMs(ms));
    this.#onTimeout = onTimeout;
    this.#wait(0);
  }

  /** Starts the time again, because the other side has made progress. It has no effect after `clear` or the timeout. */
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
