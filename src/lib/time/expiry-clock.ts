/**
 * The clock by which tokens and keys expire. Expiry cannot be undone, so a jump of the system clock is only accepted
 * once it has persisted for a while. Until then, either of two times could be right: the system time, or the time that
 * the clock would show without the jump.
 */

/** All three are milliseconds since 1970, and equal unless a jump is pending. */
export interface ClockReading {
  /** The earlier of the possible times. Tokens expire by this time. */
  readonly earliest: number;
  /** The later of the possible times. A new token's lifetime is counted from this time. */
  readonly latest: number;
  /** The time without the pending jump. The next start continues from this time. */
  readonly trusted: number;
}

export interface ExpiryClockOptions {
  /** Milliseconds since 1970, like `savedTime`. */
  readonly systemNow: () => number;
  /** Milliseconds on a clock that never jumps. */
  readonly monotonicNow: () => number;
  /** The last trusted time of the previous run. Downtime looks like a jump forward and is treated as one. */
  readonly savedTime: number | undefined;
  /** Smaller steps of the system clock are accepted at once. */
  readonly toleranceMs: number;
  /** How long a larger jump must last before it is accepted. */
  readonly settlesMs: number;
  /** Called once for each jump, with its size. A jump forward at the first reading is usually downtime. */
  readonly onJump: (differenceMs: number, isDowntime: boolean) => void;
}

export class ExpiryClock {
  readonly #options: ExpiryClockOptions;
  /** The trusted time minus the monotonic time. */
  #offset: number;
  #hasRead = false;
  #jump: { readonly offset: number; readonly since: number } | undefined;

  constructor(options: ExpiryClockOptions) {
    this.#options = options;
    this.#offset = (options.savedTime ?? options.systemNow()) - options.monotonicNow();
  }

  read(): ClockReading {
    const system = this.#options.systemNow();
    const monotonic = this.#options.monotonicNow();
    const offset = system - monotonic;
    if (
      Math.abs(offset - this.#offset) <= this.#options.toleranceMs ||
      this.#trackJump(offset, monotonic) >= this.#options.settlesMs
    ) {
      this.#offset = offset;
      this.#jump = undefined;
    }
    this.#hasRead = true;
    const trusted = Math.round(monotonic + this.#offset);
    return { earliest: Math.min(system, trusted), latest: Math.max(system, trusted), trusted };
  }

  #trackJump(offset: number, monotonic: number): number {
    if (this.#jump === undefined || Math.abs(offset - this.#jump.offset) > this.#options.toleranceMs) {
      this.#jump = { offset, since: monotonic };
      this.#options.onJump(Math.round(offset - this.#offset), !this.#hasRead && offset > this.#offset);
    }
    return monotonic - this.#jump.since;
  }
}
