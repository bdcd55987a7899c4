import { expect, test } from "vitest";
import { ResponseRateLimiter } from "#discovery/dns/server-udp.ts";

const createLimiter = (perSecond: number, slots?: number): ResponseRateLimiter =>
  new ResponseRateLimiter(perSecond, 1, slots);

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
