import { expect, test } from "vitest";
import { Histogram } from "../../../src/node/peer/histogram.ts";

test("buckets are cumulative, and a value on a bound is below it", () => {
  const histogram = new Histogram(0.1, 3);
  for (const value of [0.05, 0.1, 0.3, 7]) histogram.observe(value);
  const { buckets, count, sum } = histogram.read();
  expect(buckets).toEqual([
    { bound: 0.1, count: 2 },
    { bound: 0.2, count: 2 },
    { bound: 0.4, count: 3 },
  ]);
  expect(count).toBe(4);
  expect(sum).toBeCloseTo(7.45);
});
