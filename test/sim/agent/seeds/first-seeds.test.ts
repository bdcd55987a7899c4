/** The seeds that CI has time for. agent.slow.test.ts runs enough of them to meet every fault. */

import { expect, test } from "vitest";
import { AGENT_FAULTS, AGENT_STATES } from "#test/sim/agent/coverage.ts";
import { findOverusedExcuses } from "#test/sim/agent/excuses.ts";
import { runAgentSeed } from "#test/sim/agent/run.ts";
import { Report } from "#test/sim/report.ts";

const SEEDS = Array.from({ length: 100 }, (_, at) => at + 1);
const report = new Report(AGENT_STATES, AGENT_FAULTS);

test.each(SEEDS)("the simulated cluster of seed %i runs without a violation", async (seed) => {
  const outcome = await runAgentSeed(seed);
  report.add(outcome);
  expect(outcome.failure, `replay: npm run sim -- --of agent --seed ${seed} --trace`).toBeUndefined();
});

test("the seeds above stay below the ceiling of every excuse", () => {
  expect(findOverusedExcuses(report)).toEqual([]);
});

test.each([
  ["an election", 690154251],
  ["a compaction", 53286021],
])("a rollback that undoes %s, but no write before it, counts as a rollback", async (_, seed) => {
  expect((await runAgentSeed(seed)).failure).toBeUndefined();
});

test("a member that runs again after a crash waits for its turn to restart", async () => {
  expect((await runAgentSeed(520552285)).failure).toBeUndefined();
});
