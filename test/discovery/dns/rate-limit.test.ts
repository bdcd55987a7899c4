import { encode } from "dns-packet";
import { expect, onTestFinished, test, vi } from "vitest";
import { createRateTable, ResponseRateLimiter } from "#discovery/dns/rate-limit.ts";
import { createStats, withRateLimit } from "#discovery/dns/serving.ts";

const createLimiter = (perSecond: number, slots?: number): ResponseRateLimiter =>
  new ResponseRateLimiter(perSecond, createRateTable(1, slots));

const countAllowed = (limiter: ResponseRateLimiter, address: string, times: number, nowMs: number): number =>
  Array.from({ length: times }, () => limiter.allow(address, nowMs)).filter(Boolean).length;

test("a network gets the allowed answers per second, in a burst or spread out", () => {
  const limiter = createLimiter(10);
  expect(countAllowed(limiter, "192.0.2.1", 50, 0)).toBe(10);
  expect(countAllowed(limiter, "192.0.2.1", 50, 500)).toBe(5);
  expect(countAllowed(limiter, "192.0.2.1", 50, 600)).toBe(1);
});

test("an idle network saves up at most one second's allowance", () => {
  const limiter = createLimiter(10);
  countAllowed(limiter, "192.0.2.1", 50, 0);
  expect(countAllowed(limiter, "192.0.2.1", 50, 60_000)).toBe(10);
});

test("addresses in one network share a limit, and different networks do not", () => {
  const limiter = createLimiter(2);
  expect(countAllowed(limiter, "192.0.2.1", 9, 0)).toBe(2);
  expect(countAllowed(limiter, "192.0.2.200", 9, 0)).toBe(0);
  expect(countAllowed(limiter, "192.0.3.1", 9, 0)).toBe(2);
  expect(countAllowed(limiter, "2001:db8:0:1::1", 9, 0)).toBe(2);
  expect(countAllowed(limiter, "2001:db8:0:2::1", 9, 0)).toBe(0);
  expect(countAllowed(limiter, "2001:db8:0:101::1", 9, 0)).toBe(0);
  expect(countAllowed(limiter, "2001:db8:1::1", 9, 0)).toBe(2);
});

test.each([1, 3, 7, 30, 999])("a limit of %d per second allows exactly that burst", (perSecond) => {
  expect(countAllowed(createLimiter(perSecond), "192.0.2.1", perSecond + 10, 1_795_225_000_123)).toBe(
    perSecond,
  );
});

test("a full table evicts networks, and each new network gets exactly one allowance", () => {
  const limiter = createLimiter(5, 4);
  for (let third = 0; third < 200; third++) expect(countAllowed(limiter, `192.0.${third}.1`, 20, 0)).toBe(5);
  // The last network still has its slot in the table.
  expect(countAllowed(limiter, "192.0.199.1", 20, 0)).toBe(0);
});

test("a network whose allowance has refilled gives up its table slot", () => {
  const limiter = createLimiter(1, 2);
  expect(countAllowed(limiter, "192.0.1.1", 5, 0)).toBe(1);
  for (let third = 2; third < 100; third++) {
    const now = third * 2000;
    expect(countAllowed(limiter, `192.0.${third}.1`, 5, now)).toBe(1);
    expect(countAllowed(limiter, `192.0.${third}.1`, 5, now + 1)).toBe(0);
  }
});

test("setting the clock back does not lock a network out", () => {
  const limiter = createLimiter(5);
  expect(countAllowed(limiter, "192.0.2.1", 20, 1_000_000)).toBe(5);
  expect(countAllowed(limiter, "192.0.2.1", 20, 0)).toBe(5);
  expect(countAllowed(limiter, "192.0.2.1", 20, 0)).toBe(0);
});

test("threads that share a table share a network's limit", () => {
  const table = createRateTable(1);
  const one = new ResponseRateLimiter(4, table);
  const other = new ResponseRateLimiter(4, table);
  expect(countAllowed(one, "192.0.2.1", 3, 0) + countAllowed(other, "192.0.2.2", 3, 0)).toBe(4);
});

test("a flood gets only 5,000 truncated replies a second, and other networks still get their answers", () => {
  vi.useFakeTimers({ toFake: ["performance", "Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const query = encode({ questions: [{ type: "NS", name: "a.test" }] });
  const answer = Buffer.from("answer");
  const handle = withRateLimit(() => answer, { perSecond: 1, table: createRateTable(1) }, createStats());
  const replies = () => Array.from({ length: 1000 }, () => handle(query, "10.0.0.1")).filter(Boolean).length;
  expect(replies()).toBe(1 + 500);
  expect(handle(query, "10.0.1.1")).toBe(answer);
  vi.advanceTimersByTime(50);
  expect(replies()).toBe(250);
});
