import { expect, test } from "vitest";
import { runAgentSeed } from "#test/sim/agent/run.ts";

test.for([3, 100])("the simulation of whole machines repeats the run of seed %i exactly", async (seed) => {
  const { hash } = await runAgentSeed(seed);
  expect((await runAgentSeed(seed, 10)).hash).toBe(hash);
  expect((await runAgentSeed(seed + 1)).hash).not.toBe(hash);
});
