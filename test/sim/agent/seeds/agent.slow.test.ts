import { expect, test } from "vitest";
import { AGENT_FAULTS, AGENT_STATES } from "#test/sim/agent/coverage.ts";
import { findOverusedExcuses } from "#test/sim/agent/excuses.ts";
import { runAgentSeed } from "#test/sim/agent/run.ts";
import { Report } from "#test/sim/report.ts";

/** A slice of what `npm run sim` runs, and more of the few seeds that have real signatures. */
const SEEDS = [
  ...Array.from({ length: 299 }, (_, at) => at + 1),
  ...Array.from({ length: 30 }, (_, at) => 400 + 300 * at),
];
const report = new Report(AGENT_STATES, AGENT_FAULTS);

test.each(SEEDS)("the cluster simulation of seed %i has no violation", async (seed) => {
  const outcome = await runAgentSeed(seed);
  expect(outcome.failure, `replay: npm run sim -- --of agent --seed ${seed} --trace`).toBeUndefined();
  report.add(outcome);
});

test("the cluster simulations above cover every fault and state", () => {
  const counts = Object.entries({ ...report.faults.counts, ...report.states.counts });
  // Every state must be reached, except for excuses and for endings other than a healed cluster, which are meant to be
  // rare.
  expect(counts.filter(([name, count]) => count === 0 && !/^(?:excused|end:)/.test(name))).toEqual([]);
  expect(findOverusedExcuses(report)).toEqual([]);
  expect(report.states.counts["end: healed"]).toBeGreaterThan(0.8 * SEEDS.length);
});
