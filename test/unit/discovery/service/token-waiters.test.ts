import { expect, test, vi } from "vitest";
import type { Token } from "#discovery/rules/cluster.ts";
import { TokenWaiters } from "#discovery/service/token-waiters.ts";
import { silentLogger } from "#lib/log/logger.ts";

function open() {
  const evicted: number[] = [];
  const waiters: TokenWaiters<{ token: Token; n: number }> = new TokenWaiters((waiter) => {
    evicted.push(waiter.n);
    waiters.delete(waiter);
  }, silentLogger);
  return { waiters, evicted };
}

test("beyond 2000 waiters on one token, its oldest is evicted", () => {
  const { waiters, evicted } = open();
  waiters.add({ token: "other" as Token, n: -1 });
  for (let n = 0; n <= 2000; n++) waiters.add({ token: "a" as Token, n });
  expect([evicted, waiters.size]).toEqual([[0], 2001]);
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
