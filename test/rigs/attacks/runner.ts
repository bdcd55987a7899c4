/** Runs any attack beside the victim's ordinary users, and judges their delays. */

import { join } from "node:path";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Helper } from "#test/support/lab/rig/helper.ts";
import { type Latency, measurePeakMemory } from "#test/support/lab/rig/measure.ts";
import type { DelayLimits } from "./attack.ts";
import type { Attacker, AttackOrder, AttackResult } from "./attacker.ts";

const LAST_OUTPUT_LENGTH = 4000;

export interface AttackRun<T> extends AttackResult {
  /** The users' measurements during the attack. */
  readonly attacked: T;
  /** The peak resident memory of the victim's largest process during the attack. */
  readonly peakBytes: number;
  /** Whether one of the victim's processes has ended. */
  readonly hasEnded: boolean;
}

export class AttackRunner {
  readonly #attacker: Helper<Attacker>;

  /** @param place The attacker's machine. */
  constructor(lab: Lab, place?: Place) {
    this.#attacker = new Helper(lab, "attacker", [join(import.meta.dirname, "attacker.ts")], { place });
  }

  /**
   * Attacks `programs` while `use` runs.
   * @param use Plays the ordinary users. It may end the attack early, by calling `stop`.
   * @throws ProgramEndedError if the attacker does not last until the end.
   */
  async run<T>(
    order: AttackOrder,
    programs: readonly Program[],
    use: (stop: () => Promise<unknown>) => Promise<T>,
  ): Promise<AttackRun<T>> {
    let stopped: Promise<AttackResult> | undefined;
    const stop = (): Promise<AttackResult> => (stopped ??= this.#attacker.call("stop"));
    const [attacked, peakBytes] = await measurePeakMemory(programs, async () => {
      await this.#attacker.call("start", order);
      return use(stop);
    });
    const ended = programs.filter(({ running }) => !running);
    // The lab deletes the log, and the fault may be hard to repeat.
    for (const { output } of ended)
      console.error(`A process has ended. Its last output was:\n${output.slice(-LAST_OUTPUT_LENGTH)}`);
    return { ...(await stop()), attacked, peakBytes, hasEnded: ended.length > 0 };
  }

  /** Ends the attacker, and with it all its connections. */
  async close(): Promise<void> {
    await this.#attacker.program.stop("SIGKILL");
  }
}

/** Returns the figures that are beyond their limits. */
export function listDelays(base: Latency, attacked: Latency, limits: DelayLimits): ("median" | "worst")[] {
  const isLate = {
    median: attacked.medianMs > limits.medianRatio * base.medianMs + limits.extraMedianMs,
    worst: attacked.worstMs > base.worstMs + limits.extraWorstMs,
  };
  return (["median", "worst"] as const).filter((figure) => isLate[figure]);
}
