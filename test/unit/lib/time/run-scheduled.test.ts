import { expect, test } from "vitest";
import { runScheduled } from "#lib/time/run-scheduled.ts";

test("deferred work runs in the scheduler's callback, and its exception rejects the promise", async () => {
  const queue: (() => void)[] = [];
  const schedule = (run: () => void): void => void queue.push(run);
  let runs = 0;
  const failed = runScheduled(schedule, () => BigInt("x"));
  const done = runScheduled(schedule, () => ++runs);
  expect(runs).toBe(0);
  for (const run of queue) run();
  expect(runs).toBe(1);
  await expect(failed).rejects.toThrow(SyntaxError);
  expect(await done).toBe(1);
});
