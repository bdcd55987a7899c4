import { expect, test } from "vitest";
import { countSkippedSerials } from "#discovery/registry/journal.ts";

test("front ends that start together skip to the clock only once, even if their clocks differ", () => {
  const now = Date.UTC(2026, 5);
  const serial = 7 + countSkippedSerials(7, now);
  expect(countSkippedSerials(serial + 3, now)).toBe(1);
  expect(countSkippedSerials(serial, now - 60_000)).toBe(1);
  expect(countSkippedSerials(serial, now + 60_000)).toBe(6000);
});
