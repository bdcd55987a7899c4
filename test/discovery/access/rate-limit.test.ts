import { expect, test } from "vitest";
import { RateLimit } from "#discovery/access/client-limits.ts";

test("only the requests beyond the rate count as rejected", () => {
  const limit = new RateLimit(1, () => 0);
  limit.admit("10.0.0.1");
  expect(() => limit.admit("10.0.0.1")).toThrow(expect.objectContaining({ retryAfterSeconds: 1 }));
  expect(limit.rejectedCount).toBe(1);
});

test("the rate limit reports the address of each request that it rejects", () => {
  const limit = new RateLimit(1, () => 0);
  const rejected: string[] = [];
  limit.onRejected = (from) => rejected.push(from);
  limit.admit("192.0.2.1");
  expect(() => limit.admit("192.0.2.1")).toThrow("too many new tokens");
  expect(rejected).toEqual(["192.0.2.1"]);
});
