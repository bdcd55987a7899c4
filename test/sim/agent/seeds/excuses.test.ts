import { expect, test } from "vitest";
import { AGENT_STATES } from "#test/sim/agent/coverage.ts";
import { findOverusedExcuses } from "#test/sim/agent/excuses.ts";
import { scenario } from "#test/sim/agent/script.ts";
import { Report } from "#test/sim/report.ts";

const DIVERGED = "end: two copies of a member diverged";

test.for([
  { count: 1, runs: 1, problems: 0 },
  { count: 4, runs: 100, problems: 0 },
  { count: 5, runs: 100, problems: 1 },
  { count: 100, runs: 10_000, problems: 1 },
])("a rare excuse in $count of $runs runs exceeds $problems ceilings", ({ count, runs, problems }) => {
  const report = new Report(AGENT_STATES);
  report.passed = runs;
  report.states.add(DIVERGED, count);
  expect(findOverusedExcuses(report)).toHaveLength(problems);
});

test("a scenario fails if its run is abandoned", async () => {
  const run = scenario(({ world, wait }) => {
    world.abandon(DIVERGED);
    return wait(1);
  });
  await expect(run()).rejects.toThrow("abandoned");
});
