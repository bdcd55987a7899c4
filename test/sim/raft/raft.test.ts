import { expect, test } from "vitest";
import { runSeed } from "./run.ts";

/** raft.slow.test.ts runs enough seeds to cover every fault and state. */
const SEEDS = 200;

test(`${SEEDS} Raft simulations have no violation`, () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = runSeed(seed);
    expect(failure, `replay: npm run sim -- --seed ${seed} --trace`).toBeUndefined();
  }
});
