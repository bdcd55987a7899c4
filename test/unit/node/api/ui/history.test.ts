import { expect, test } from "vitest";
import { History, SAMPLES_MAX } from "#node/api/ui/history.ts";

test("the status history computes rates over the time between two samples", () => {
  const history = new History();
  history.add({ at: 0, size: 10, changes: 100, reads: 0 });
  // Another page opens at nearly the same time.
  history.add({ at: 10, size: 10, changes: 101, reads: 1 });
  history.add({ at: 2000, size: 20, changes: 110, reads: 4 });
  history.add({ at: 6000, size: 30, changes: 90, reads: 4 });
  expect(history.computeRates()).toEqual({ size: [10, 20, 30], changes: [5, 0], reads: [2, 0] });
});

test("the status history is bounded, and resets after a long gap between samples", () => {
  const history = new History();
  for (let n = 0; n < 500; n++) history.add({ at: n * 2000, size: n, changes: n, reads: n });
  expect(history.computeRates().changes).toHaveLength(SAMPLES_MAX);
  history.add({ at: 2_000_000, size: 1, changes: 1000, reads: 1000 });
  expect(history.computeRates()).toEqual({ size: [1], changes: [], reads: [] });
});
