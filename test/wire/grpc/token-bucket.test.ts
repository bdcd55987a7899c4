import { expect, test } from "vitest";
import { TokenBucket } from "../../../src/wire/grpc/token-bucket.ts";

test("so many at once, and so many a second from then on", () => {
  const allowance = new TokenBucket(3, 2, 1000);
  expect([1, 2, 3, 4].map(() => allowance.take(1000))).toEqual([true, true, true, false]);
  // What was refused counts, too: one that goes on is never let in.
  expect(allowance.take(1500)).toBe(false);
  expect([1, 2].map(() => allowance.take(3000))).toEqual([true, true]);
  expect([1, 2, 3, 4].map(() => allowance.take(1_000_000))).toEqual([true, true, true, false]);
});

test("what costs more uses up more", () => {
  const allowance = new TokenBucket(10, 1, 0);
  expect(allowance.take(0, 10)).toBe(true);
  expect(allowance.take(0)).toBe(false);
});
