import { expect, test } from "vitest";
import { runRegistrySeed } from "./run.ts";

/** registry.slow.test.ts runs enough seeds to cover every fault and state. */
const SEEDS = 15;

test(`${SEEDS} registry simulations have no violation`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = await runRegistrySeed(seed);
    expect(failure, `replay: npm run sim -- --of registry --seed ${seed} --trace`).toBeUndefined();
  }
});
