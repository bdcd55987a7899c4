import { expect, test } from "vitest";
import { clampTimerMs } from "#lib/time/timer-ms.ts";

test.each([
  [-1, 0],
  [1_000, 1_000],
  [2 ** 31, 2 ** 31 - 1],
  [Number.POSITIVE_INFINITY, 2 ** 31 - 1],
])("clampTimerMs clamps %i ms to %i", (asked, given) => {
  expect(clampTimerMs(asked)).toBe(given);
});
