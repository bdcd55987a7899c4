import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Ticker } from "#node/member/ticker.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

test("a ticker fires at its interval with the elapsed time, until it is stopped", () => {
  const ticks: number[] = [];
  const ticker = new Ticker(100, (since) => ticks.push(since));
  ticker.start();
  vi.advanceTimersByTime(350);
  expect(ticks).toEqual([100, 100, 100]);
  ticker.stop();
  vi.advanceTimersByTime(1_000);
  expect(ticks).toHaveLength(3);
});

test("a ticker can be stopped before it is started", () => {
  expect(() => new Ticker(100, () => undefined).stop()).not.toThrow();
});
