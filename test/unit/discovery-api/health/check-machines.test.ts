/** Attributing clock skew when several clocks are compared. */
import { expect, test } from "vitest";
import { checkClocks } from "#discovery-api/health/check-machines.ts";

const describeSkews = (uncertainMs: number, ...aheadMs: readonly number[]): string[] =>
  checkClocks(aheadMs.map((ahead, at) => ({ name: `m${at}`, clock: { aheadMs: ahead, uncertainMs } }))).map(
    ({ problem }) => problem,
  );

test("a clock may be off by a second plus the margin of error", () => {
  expect(describeSkews(50, 1040, -1040)).toEqual([]);
  expect(describeSkews(500, 1490, -1490)).toEqual([]);
  expect(describeSkews(0, 0, -1050)).toEqual(["the clock of m1 is 1.1 s behind this machine's"]);
  expect(describeSkews(500, 10_200, 0)).toEqual(["the clock of m0 is 9 to 11 s ahead of this machine's"]);
});

test("this machine's clock is reported if all members agree", () => {
  expect(describeSkews(50, 9000, 9040, 9900)).toEqual([
    "the clock of this machine is 9.0 s behind the members' clocks",
  ]);
  expect(describeSkews(50, -9000, -9040)).toEqual([
    "the clock of this machine is 9.0 s ahead of the members' clocks",
  ]);
  expect(describeSkews(50, 9000, -9000)).toHaveLength(2);
});

test("a slow answer does not distort the reported skew", () => {
  const slow = { name: "slow", clock: { aheadMs: -8000, uncertainMs: 2500 } };
  const fast = { name: "fast", clock: { aheadMs: -10_000, uncertainMs: 20 } };
  expect(checkClocks([slow, fast])[0]?.problem).toContain("this machine is 10.0 s ahead");
  expect(checkClocks([slow])[0]?.problem).toContain("slow is 5 to 11 s behind");
});
