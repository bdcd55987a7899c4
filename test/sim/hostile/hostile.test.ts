import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { runHostileSeed } from "./run.ts";
import { HOSTILE_FAULTS, HOSTILE_STATES } from "./world.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 30;

test("the simulation of a hostile service gives the same run for the same seed", async () => {
  const { hash } = await runHostileSeed(3);
  expect((await runHostileSeed(3, 10)).hash).toBe(hash);
  expect((await runHostileSeed(4)).hash).not.toBe(hash);
});

test(`${SEEDS} simulated tokens survive a hostile service, and cover every lie, fault and state`, {
  timeout: 300_000,
}, async () => {
  const report = new Report(HOSTILE_STATES, HOSTILE_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runHostileSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of hostile --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
