import { expect, test } from "vitest";
import { TokenBucket } from "#lib/limits/token-bucket.ts";

test("TokenBucket allows a burst and then a steady rate", () => {
  const bucket = new TokenBucket(3, 2, 1000);
  expect([1, 2, 3, 4].map(() => bucket.take(1000))).toEqual([true, true, true, false]);
  // Rejected attempts also cost tokens, so a client that keeps trying stays blocked.
  expect(bucket.take(1500)).toBe(false);
  expect([1, 2].map(() => bucket.take(3000))).toEqual([true, true]);
  expect([1, 2, 3, 4].map(() => bucket.take(1_000_000))).toEqual([true, true, true, false]);
});

test("TokenBucket charges a weighted request its full cost", () => {
  const bucket = new TokenBucket(10, 1, 0);
  expect(bucket.take(0, 10)).toBe(true);
  expect(bucket.take(0)).toBe(false);
});
