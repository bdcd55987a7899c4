import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Report } from "#test/sim/report.ts";
import { FOLLOW_STATES, REACHED_STATES, UNDECIDABLE } from "./coverage.ts";
import { FOLLOW_FAULTS } from "./faults.ts";
import { runFollowSeed } from "./run.ts";

const SEEDS = 24;

test(`${SEEDS} simulations of a token that follows its cluster have no violation, and cover every fault and state`, async () => {
  const report = new Report(FOLLOW_STATES, FOLLOW_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runFollowSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of follow --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  expect(FOLLOW_FAULTS.filter((fault) => report.faults.counts[fault] === 0)).toEqual([]);
  expect(REACHED_STATES.filter((state) => report.states.counts[state] === 0)).toEqual([]);
});

test("a seed replays the same run", async () => {
  expect(await runFollowSeed(7, Infinity)).toEqual(await runFollowSeed(7, Infinity));
});

test("the README explains exactly the cases that the checkers excuse", () => {
  const readme = readFileSync(new URL("README.md", import.meta.url), "utf8");
  const rows = readme
    .slice(readme.indexOf("## What no outside observer can decide"))
    .matchAll(/^\| `([^`]+)`/gm);
  expect(Array.from(rows, ([, name]) => name)).toEqual(UNDECIDABLE);
});
