/** Runs one seed of the Raft simulator. */

import { type SimFailure, type SimResult, toFailure } from "../result.ts";
import type { State } from "./coverage.ts";
import { World } from "./world.ts";

/**
 * Simulates the Raft core for one seed.
 * @param keptLines How many of the last events to keep as text.
 */
export function runSeed(seed: number, keptLines = 0): SimResult<State> {
  const world = new World(seed, keptLines);
  let failure: SimFailure | undefined;
  let restTicks = 0;
  try {
    world.runWithFaults();
    restTicks = world.settle();
  } catch (error) {
    failure = toFailure(error);
  }
  const { trace, faults, observer } = world;
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: faults.injected.counts,
    states: observer.states.counts,
    torn: observer.torn,
    restTicks,
    isStranded: world.isStranded,
    lines: trace.lines,
  };
}
