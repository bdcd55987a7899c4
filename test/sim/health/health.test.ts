import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { HEALTH_FAULTS, HEALTH_STATES, runHealthSeed } from "./run.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 3;

test(`${SEEDS} simulated clusters report every kind of fault truthfully, and without a flood`, {
  timeout: 300_000,
}, async () => {
  const report = new Report(HEALTH_STATES, HEALTH_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runHealthSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of health --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  expect(Object.entries(report.faults.counts).filter(([, count]) => count === 0)).toEqual([]);
});
