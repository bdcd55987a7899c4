import { expect, test } from "vitest";
import { Report } from "#test/sim/report.ts";
import { NODE_STATES } from "./coverage.ts";
import { runNodeSeed } from "./run.ts";

/** A slice of what `npm run sim` runs. The rarest state, a member that applies its own removal, occurs about once in 40 seeds. */
const SEEDS = Array.from({ length: 200 }, (_, at) => at + 1);
const report = new Report(NODE_STATES);

test.each(SEEDS)("the node simulation of seed %i has no violation", (seed) => {
  const outcome = runNodeSeed(seed);
  expect(outcome.failure, `replay: npm run sim -- --of nodes --seed ${seed} --trace`).toBeUndefined();
  report.add(outcome);
});

test("the node simulations above cover every fault and state", () => {
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});

test("the node simulation gives the same run for the same seed", () => {
  for (const seed of [3, 77_777]) {
    const once = runNodeSeed(seed);
    const again = runNodeSeed(seed, 10);
    expect(again.hash).toBe(once.hash);
    expect(again.steps).toBe(once.steps);
    expect(again.lines.length).toBeGreaterThan(0);
  }
  expect(runNodeSeed(1).hash).not.toBe(runNodeSeed(2).hash);
});
