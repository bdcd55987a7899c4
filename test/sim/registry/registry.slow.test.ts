import { expect, test } from "vitest";
import { Report } from "#test/sim/report.ts";
import { runRegistrySeed } from "./run.ts";
import { REGISTRY_FAULTS, REGISTRY_STATES } from "./world.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = Array.from({ length: 60 }, (_, at) => at + 1);
const report = new Report(REGISTRY_STATES, REGISTRY_FAULTS);

test.each(SEEDS)("the registry simulation of seed %i has no violation", async (seed) => {
  const outcome = await runRegistrySeed(seed);
  expect(outcome.failure, `replay: npm run sim -- --of registry --seed ${seed} --trace`).toBeUndefined();
  report.add(outcome);
});

test("the registry simulations above cover every fault and state", () => {
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});

test("the registry simulation gives the same run for the same seed", async () => {
  const { hash } = await runRegistrySeed(3);
  expect((await runRegistrySeed(3, 10)).hash).toBe(hash);
  expect((await runRegistrySeed(4)).hash).not.toBe(hash);
});
