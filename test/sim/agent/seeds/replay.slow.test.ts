import { expect, test } from "vitest";
import { runAgentSeed } from "#test/sim/agent/run.ts";

/** agent.test.ts runs enough seeds to reach every fault and state. */
const SEEDS = 40;

test.for([3, 100])("the simulation of whole machines repeats the run of seed %i exactly", async (seed) => {
  const { hash } = await runAgentSeed(seed);
  expect((await runAgentSeed(seed, 10)).hash).toBe(hash);
  expect((await runAgentSeed(seed + 1)).hash).not.toBe(hash);
});

test(`${SEEDS} simulated clusters meet their faults without a violation`, { timeout: 300_000 }, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = await runAgentSeed(seed);
    expect(failure, `replay: npm run sim -- --of agent --seed ${seed} --trace`).toBeUndefined();
  }
});
