import { expect, test } from "vitest";
import { Report } from "../report.ts";
import { BACKUP_FAULTS, BACKUP_STATES, runBackupSeed } from "./run.ts";

/** A slice of what `npm run sim` runs. */
const SEEDS = 60;

test(`${SEEDS} simulated clusters get one backup an interval, and cover every fault and state`, async () => {
  const report = new Report(BACKUP_STATES, BACKUP_FAULTS);
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await runBackupSeed(seed);
    expect(outcome.failure, `replay: npm run sim -- --of backup --seed ${seed} --trace`).toBeUndefined();
    report.add(outcome);
  }
  const counts = { ...report.faults.counts, ...report.states.counts };
  expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
});
