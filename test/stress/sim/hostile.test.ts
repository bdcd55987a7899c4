import { expect, test } from "vitest";
import { runHostileSeed } from "#test/sim/hostile/run.ts";
import { HOSTILE_FAULTS, HOSTILE_STATES } from "#test/sim/hostile/world.ts";
import { Report } from "#test/sim/report.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 30;

test(`${SEEDS} simulated tokens survive a hostile service, and cover every lie, fault and state`, async () => {
  const report = new Report(HOSTILE_STATES, HOSTILE_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runHostileSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of hostile --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
