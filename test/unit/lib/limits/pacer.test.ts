import { expect, test } from "vitest";
import { Pacer } from "#lib/limits/pacer.ts";

/** Returns the total rest after 100 steps of 2 ms, whose CPU times repeat the pattern. */
function sumRests(cpuMs: readonly number[]): number {
  const pacer = new Pacer();
  let total = 0;
  for (let step = 0; step < 100; step += 1) total += pacer.recordStep(2, cpuMs[step % cpuMs.length] ?? 0);
  return total;
}

test("a thread that has a core to itself does not rest, even if its CPU time is counted in coarse ticks", () => {
  expect(sumRests([2])).toBe(0);
  expect(sumRests([4, 0])).toBe(0);
  expect(sumRests([0, 4])).toBeLessThanOrEqual(4);
});

test("a thread on a shared core rests more the longer it waits, but never longer than it works", () => {
  expect([1.5, 1, 0.1].map((cpuMs) => sumRests([cpuMs]))).toEqual([100, 200, 200]);
});
