import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { runRecoverySeed } from "./run.ts";
import { RECOVERY_FAULTS, RECOVERY_STATES } from "./world.ts";

/** A slice of what `npm run sim` runs. It ends early once everything is covered, because some states are rare. */
const SEEDS = { min: 10, max: 100 };

test("the simulation of recoveries gives the same run for the same seed", async () => {
  const { hash } = await runRecoverySeed(3);
  expect((await runRecoverySeed(3, 10)).hash).toBe(hash);
  expect((await runRecoverySeed(4)).hash).not.toBe(hash);
});

test("simulated clusters recover from disasters, and cover every lie, fault and state", {
  timeout: 300_000,
}, async () => {
  const report = new Report(RECOVERY_STATES, RECOVERY_FAULTS);
  const missing = (): unknown[] =>
    Object.entries({ ...report.faults.counts, ...report.states.counts }).filter(([, count]) => count === 0);
  for (let seed = 1; seed <= (missing().length > 0 ? SEEDS.max : SEEDS.min); seed++) {
    const outcome = await runRecoverySeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of recovery --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  expect(missing()).toEqual([]);
});

test.each([
  ["keeps the later report on its disk", 908_567_340],
  ["after a crash lets the cluster heal", 908_570_265],
])("a machine that installs an already replaced cluster %s", async (_, seed) => {
  const { failure } = await runRecoverySeed(seed);
  expect(failure, `replay: npm run sim -- --of recovery --seed ${seed} --trace`).toBeUndefined();
});
