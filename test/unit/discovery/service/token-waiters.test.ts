import { expect, test, vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { TokenWaiters } from "#discovery/service/token-waiters.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { rules } from "../support/make.ts";

function open(isPublic = false) {
  const evicted: number[] = [];
  const waiters: TokenWaiters<{ token: Token; n: number }> = new TokenWaiters(
    (waiter) => {
      evicted.push(waiter.n);
      waiters.delete(waiter);
    },
    silentLogger,
    rules({ isPublic }),
  );
  return { waiters, evicted };
}

test.for([
  [2000, false],
  [256, true],
] as const)("beyond %i waiters on one token, its oldest is evicted (public: %s)", ([limit, isPublic]) => {
  const { waiters, evicted } = open(isPublic);
  waiters.add({ token: "other" as Token, n: -1 });
  for (let n = 0; n <= limit; n++) waiters.add({ token: "a" as Token, n });
  expect([evicted, waiters.size]).toEqual([[0], limit + 1]);
});

test("the log names the client whose waiter causes an eviction", () => {
  const warn = vi.spyOn(silentLogger, "warn");
  const { waiters } = open();
  for (let n = 0; n <= 2000; n++) waiters.add({ token: "a" as Token, n }, "198.51.100.1");
  expect(warn.mock.calls).toMatchObject([
    [{ "remote-addr": "198.51.100.1", limit: 2000 }, expect.any(String)],
  ]);
});

test("deleting a waiter, even twice, keeps the others on its token", () => {
  const { waiters } = open();
  const token = "a" as Token;
  const first = { token, n: 1 };
  const second = { token, n: 2 };
  waiters.add(first);
  waiters.add(second);
  waiters.delete(first);
  expect([...waiters.getByToken(token)]).toEqual([second]);
  waiters.delete(second);
  waiters.delete(second);
  expect([...waiters.getByToken(token), ...waiters.all()]).toEqual([]);
});
