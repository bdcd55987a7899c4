/** The seeds that CI has time for. agent.test.ts runs enough of them to meet every fault. */
import { expect, test } from "vitest";
import { runAgentSeed } from "#test/sim/agent/run.ts";

const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1);

test.each(SEEDS)("the simulated cluster of seed %i runs without a violation", async (seed) => {
  const { failure } = await runAgentSeed(seed);
  expect(failure, `replay: npm run sim -- --of agent --seed ${seed} --trace`).toBeUndefined();
});
