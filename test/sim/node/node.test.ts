import { expect, test } from "vitest";
import { runNodeSeed } from "./run.ts";

/** node.slow.test.ts runs enough seeds to cover every fault and state. */
const SEEDS = 5;

test(`${SEEDS} node simulations have no violation`, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = runNodeSeed(seed);
    expect(failure, `replay: npm run sim -- --of nodes --seed ${seed} --trace`).toBeUndefined();
  }
});
