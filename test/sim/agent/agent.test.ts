import { expect, test } from "vitest";
import { runAgentSeed } from "./run.ts";

/** The stress tier runs enough seeds to reach every fault and state. */
const SEEDS = 40;

test.for([3, 100])("the simulation of whole machines repeats the run of seed %i exactly", async (seed) => {
  const { hash } = await runAgentSeed(seed);
  expect((await runAgentSeed(seed, 10)).hash).toBe(hash);
  expect((await runAgentSeed(seed + 1)).hash).not.toBe(hash);
});

test.for([
  ["the last machine's own log says that it was removed", 1008095],
  ["a frozen machine joins a rival cluster just before the commit", 1026327],
  ["the chosen machine can store neither its freeze nor its abort", 1019318],
  ["a learner is promoted after it has swapped addresses with a voter", 1046996],
  ["a founder swaps addresses with the leader before its first quorum", 2001809],
  ["the registry has forgotten the founding, and an emptied machine has the only backups", 5001547],
  ["the registry has forgotten the founding, and the chosen machine is emptied", 5018398],
] as const)("a cluster heals if %s", async ([, seed]) => {
  expect((await runAgentSeed(seed)).failure).toBeUndefined();
});

test(`${SEEDS} simulated clusters meet their faults without a violation`, { timeout: 300_000 }, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure } = await runAgentSeed(seed);
    expect(failure, `replay: npm run sim -- --of agent --seed ${seed} --trace`).toBeUndefined();
  }
});
