import { expect, test } from "vitest";
import { RateLimit } from "#discovery/access/rate-limit.ts";

test("only the requests beyond the rate count as rejected", () => {
  const limit = new RateLimit(1, () => 0);
  limit.admit("10.0.0.1");
  expect(() => limit.admit("10.0.0.1")).toThrow(expect.objectContaining({ retryAfterSeconds: 1 }));
  expect(limit.refused).toBe(1);
});
