import { expect, test } from "vitest";
import { computeBackoffMs } from "#lib/limits/backoff.ts";

test("the pause doubles with each failure, and stays at its limit however many follow", () => {
  const pauses = [0, 1, 2, 3, 4, 5000].map((failures) =>
    computeBackoffMs(failures, { minMs: 100, maxMs: 500 }),
  );
  expect(pauses).toEqual([0, 100, 200, 400, 500, 500]);
});

test("the limit also shortens the first pause", () => {
  expect(computeBackoffMs(1, { minMs: 100, maxMs: 30 })).toBe(30);
});
