/**
 * The time by which tokens expire. Expiry cannot be undone, so a jump of the system clock is accepted only after it
 * has lasted. Until then two times are possible: the system time, and the time counted on from before the jump.
 */
import type { Logger } from "../lib/logger.ts";

/** Smaller steps of the system clock are accepted at once. */
const TOLERANCE_MS = 60_000;
/** How long a larger jump must last before it is accepted. */
const JUMP_SETTLES_MS = 3_600_000;

/** All three are milliseconds since 1970, and equal unless a jump is pending. */
export interface ClockReading {
  /** The earlier of the possible times. Tokens expire by this time. */
  readonly earliest: number;
  /** The later of the possible times. The life of a new token starts at this time. */
  readonly latest: number;
  /** The time without the pending jump. The next start continues from this time. */
  readonly trusted: number;
}

export interface ExpiryClockOptions {
  readonly systemNow: () => number;
  readonly monotonicNow: () => number;
  /** The last trusted time of the previous run. Downtime looks like a jump forward and is treated as one. */
  readonly savedTime: number | undefined;
  readonly logger: Logger;
}

export class ExpiryClock {
  readonly #options: ExpiryClockOptions;
  /** The trusted time minus the monotonic time. */
  #offset: number;
  #jump: { readonly offset: number; readonly since: number } | undefined;

  constructor(options: ExpiryClockOptions) {
    this.#options = options;
    this.#offset = (options.savedTime ?? options.systemNow()) - options.monotonicNow();
  }

  read(): ClockReading {
    const [system, monotonic] = [this.#options.systemNow(), this.#options.monotonicNow()];
    const offset = system - monotonic;
    if (
      Math.abs(offset - this.#offset) <= TOLERANCE_MS ||
      this.#ageOfJump(offset, monotonic) >= JUMP_SETTLES_MS
    ) {
      this.#offset = offset;
      this.#jump = undefined;
    }
    const trusted = Math.round(monotonic + this.#offset);
    return { earliest: Math.min(system, trusted), latest: Math.max(system, trusted), trusted };
  }

  #ageOfJump(offset: number, monotonic: number): number {
    if (this.#jump === undefined || Math.abs(offset - this.#jump.offset) > TOLERANCE_MS) {
      this.#jump = { offset, since: monotonic };
      this.#options.logger.warn(
        "the system clock jumped or the service was down; the difference expires no token until it has lasted",
        {
          "difference-ms": Math.round(offset - this.#offset),
          "wait-ms": JUMP_SETTLES_MS,
        },
      );
    }
    return monotonic - this.#jump.since;
  }
}
