import { expect, test } from "vitest";
import { formatGoDuration, parseGoDuration } from "#lib/go/duration.ts";

test.for([
  [0, "0s"],
  [0.0005, "500ns"],
  [0.0015, "1.5µs"],
  [1.25, "1.25ms"],
  [250, "250ms"],
  [1_000, "1s"],
  [6_360, "6.36s"],
  [60_000, "1m0s"],
  [3_723_500, "1h2m3.5s"],
  [360_000_000, "100h0m0s"],
  [1_234.567891, "1.234567891s"],
] as const)("%d ms is formatted as %s", ([ms, text]) => {
  expect(formatGoDuration(ms)).toBe(text);
});

test("a unit that is named like a property of every object is unknown", () => {
  expect(() => parseGoDuration("1constructor")).toThrow('unknown unit "constructor"');
});
