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

test.for([690_161_101, 690_162_052, 690_172_874])(
  "a leader that a late vote elects may lack an entry that a later term has committed (seed %i)",
  (seed) => expect(runSeed(seed).failure).toBeUndefined(),
);
