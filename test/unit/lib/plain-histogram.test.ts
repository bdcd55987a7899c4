import { expect, test } from "vitest";
import { exponentialBounds, PlainHistogram } from "#lib/plain-histogram.ts";

test("a value is counted in the first bucket whose bound is not below it", () => {
  const tally = new PlainHistogram(exponentialBounds(1, 2, 4));
  for (const value of [-1, 0, 1, 1.5, 2, 8, 8.5, 100]) tally.add(value);
  expect({ bounds: tally.bounds, counts: [...tally.counts], sum: tally.sum, count: tally.count }).toEqual({
    bounds: [1, 2, 4, 8],
    counts: [3, 2, 0, 1],
    sum: 120,
    count: 8,
  });
});

test("a histogram without buckets still has a count and a sum", () => {
  const tally = new PlainHistogram([]);
  tally.add(3);
  expect([tally.count, tally.sum, tally.counts.length]).toEqual([1, 3, 0]);
});
