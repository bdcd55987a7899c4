import { expect, test } from "vitest";
import { Report } from "#test/sim/report.ts";
import { runFollowSeed } from "./run.ts";
import { FOLLOW_FAULTS, FOLLOW_STATES } from "./world.ts";

const SEEDS = 40;

test(`${SEEDS} simulations of a token that follows its cluster have no violation, and cover every fault and state`, async () => {
  const report = new Report(FOLLOW_STATES, FOLLOW_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runFollowSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of follow --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
