import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { runJoinSeed } from "./run.ts";
import { JOIN_FAULTS, JOIN_STATES } from "./world.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 60;

test("the same seed gives the same run of replacements", async () => {
  const { hash } = await runJoinSeed(3);
  expect((await runJoinSeed(3, 10)).hash).toBe(hash);
  expect((await runJoinSeed(4)).hash).not.toBe(hash);
});

test(`${SEEDS} clusters heal and break no rule, with every fault and every state`, {
  timeout: 300_000,
}, async () => {
  const report = new Report(JOIN_STATES, JOIN_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runJoinSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of join --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
