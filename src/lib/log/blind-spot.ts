/** Tells the operator that a guard cannot measure what it guards, because nothing else would show that. */
import type { Logger } from "pino";

export class BlindSpot {
  /** Set while the measurement keeps failing. It says what failed, and what follows from that. */
  problem: string | undefined;
  readonly #logger: Logger;
  readonly #toleratedFailures: number;
  #failures = 0;

  /** @param toleratedFailures This many failures in a row are not reported yet. */
  constructor(logger: Logger, toleratedFailures = 0) {
    this.#logger = logger;
    this.#toleratedFailures = toleratedFailures;
  }

  /** Records one measurement, and logs when a problem begins or ends. @param problem Undefined after a success. */
  record(problem: string | undefined): void {
    this.#failures = problem === undefined ? 0 : this.#failures + 1;
    const before = this.problem;
    this.problem = this.#failures > this.#toleratedFailures ? problem : undefined;
    if (before === undefined && this.problem !== undefined) this.#logger.warn(this.problem);
    if (before !== undefined && problem === undefined)
      this.#logger.info({ was: before }, "a check works again");
  }
}
