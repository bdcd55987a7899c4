import { expect, test, vi } from "vitest";
import { OpenPolls, RateLimit } from "#discovery/access/client-limits.ts";

test("a poll that ends twice frees only its own slot", () => {
  const onLimit = vi.fn<(client: string) => void>();
  const polls = new OpenPolls(2, onLimit);
  const add = () => polls.add("10.0.0.1", () => undefined);
  const release = add();
  add();
  release?.();
  release?.();
  expect([add(), add(), polls.size]).toEqual([expect.any(Function), undefined, 2]);
  expect(onLimit.mock.calls).toEqual([["10.0.0.1"]]);
});

test("the error says whether the address or its network has too many polls", () => {
  const polls = new OpenPolls(1, () => undefined);
  for (let n = 0; n < 10; n++) polls.add(`10.0.0.${n}`, () => undefined);
  expect(polls.describeLimit("10.0.0.1")).toContain("from your address");
  expect(polls.describeLimit("10.0.0.99")).toContain("from your network");
});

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
