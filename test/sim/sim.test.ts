import { expect, test } from "vitest";
import { runSeed } from "./run.ts";

/** The stress tier runs enough seeds to cover every fault and state. */
const SEEDS = 200;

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

test(`${SEEDS} Raft simulations have no violation`, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = runSeed(seed);
    expect(failure, `replay: npm run sim -- --seed ${seed} --trace`).toBeUndefined();
  }
});
