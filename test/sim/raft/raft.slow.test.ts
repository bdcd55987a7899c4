import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { STATES } from "./coverage.ts";
import { runSeed } from "./run.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = Array.from({ length: 1000 }, (_, at) => at + 1);
const report = new Report(STATES);

test.each(SEEDS)("the Raft simulation of seed %i has no violation", (seed) => {
  const outcome = runSeed(seed);
  expect(outcome.failure, `replay: npm run sim -- --seed ${seed} --trace`).toBeUndefined();
  report.add(outcome);
});

test("the Raft simulations above cover every fault and state", () => {
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});

test("the Raft simulation gives the same run for the same seed", () => {
  for (const seed of [3, 1234, 77_777]) {
    const once = runSeed(seed);
    const again = runSeed(seed, 10);
    expect(again.hash).toBe(once.hash);
    expect(again.steps).toBe(once.steps);
    expect(again.lines.length).toBeGreaterThan(0);
  }
  expect(runSeed(1).hash).not.toBe(runSeed(2).hash);
});
