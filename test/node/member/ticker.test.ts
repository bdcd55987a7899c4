import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Ticker } from "#node/member/ticker.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test("ticks at its interval, with the time since the last tick, until it is stopped", () => {
  const ticks: number[] = [];
  const ticker = new Ticker(100, (since) => ticks.push(since));
  ticker.start();
  vi.advanceTimersByTime(350);
  expect(ticks).toEqual([100, 100, 100]);
  ticker.stop();
  vi.advanceTimersByTime(1_000);
  expect(ticks).toHaveLength(3);
});

test("may be stopped before it was started", () => {
  expect(() => new Ticker(100, () => undefined).stop()).not.toThrow();
});
