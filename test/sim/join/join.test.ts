import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { runJoinSeed } from "./run.ts";
import { JOIN_FAULTS, JOIN_STATES } from "./world.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 60;

test("the join simulation gives the same run for the same seed", async () => {
  const { hash } = await runJoinSeed(3);
  expect((await runJoinSeed(3, 10)).hash).toBe(hash);
  expect((await runJoinSeed(4)).hash).not.toBe(hash);
});

test(`${SEEDS} simulated clusters heal without a violation, and cover every fault and state`, {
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
