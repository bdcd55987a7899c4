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

test.for([
  [2000, 1],
  [100_000, 100],
] as const)("beyond %i waiters on %i tokens, the oldest is evicted", ([limit, tokens]) => {
  const { waiters, evicted } = open();
  for (let n = 0; n <= limit; n++) waiters.add({ token: String(n % tokens) as Token, n });
  expect([evicted, waiters.size]).toEqual([[0], limit]);
});

test("a network that fills the total evicts its own waiters, not an older one of a member", () => {
  const { waiters, evicted } = open();
  waiters.add({ token: "member" as Token, n: 0 }, "192.0.2.1");
  for (let n = 1; n <= 100_000; n++) waiters.add({ token: String(n % 100) as Token, n }, "198.51.100.1");
  expect(evicted).toEqual([1]);
});

test("the log names the client whose waiter causes an eviction", () => {
  const warn = vi.spyOn(silentLogger, "warn");
  const { waiters } = open();
  for (let n = 0; n <= 2000; n++) waiters.add({ token: "a" as Token, n }, "198.51.100.1");
  expect(warn.mock.calls).toMatchObject([
    [expect.any(String), { "remote-addr": "198.51.100.1", limit: 2000 }],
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
