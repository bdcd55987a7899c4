import { expect, test } from "vitest";
import { runNodeSeed } from "./run.ts";

/** The stress tier runs enough seeds to cover every fault and state. */
const SEEDS = 5;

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

test(`${SEEDS} node simulations have no violation`, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = runNodeSeed(seed);
    expect(failure, `replay: npm run sim -- --of nodes --seed ${seed} --trace`).toBeUndefined();
  }
});
