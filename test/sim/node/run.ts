/** Runs one seed of the node simulator. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type SimResult, toFailure } from "../result.ts";
import type { NodeState } from "./coverage.ts";
import { NodeWorld } from "./world.ts";

/**
 * Simulates whole nodes for one seed.
 * @param keptLines How many of the last events to keep as text.
 */
export function runNodeSeed(seed: number, keptLines = 0): SimResult<NodeState> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-sim-"));
  const world = new NodeWorld(seed, keptLines, folder);
  let failure: SimResult<NodeState>["failure"];
  let restTicks = 0;
  try {
    world.runWithFaults();
    restTicks = world.settle();
  } catch (error) {
    failure = toFailure(error);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
  const { trace, faults, states, torn } = world;
  return {
    seed,
    steps: trace.steps,
    hash: trace.text,
    failure,
    faults: faults.injected.counts,
    states: states.counts,
    torn,
    restTicks,
    isStranded: false,
    lines: trace.lines,
  };
}
