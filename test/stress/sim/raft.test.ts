import { expect, test } from "vitest";
import { STATES } from "#test/sim/coverage.ts";
import { Report } from "#test/sim/report.ts";
import { runSeed } from "#test/sim/run.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 1000;

test(`${SEEDS} Raft simulations have no violation, and cover every fault and state`, () => {
  const report = new Report(STATES);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = runSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
