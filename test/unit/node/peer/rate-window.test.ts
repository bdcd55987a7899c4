import { expect, test } from "vitest";
import { RateWindow } from "#node/peer/stats.ts";

test("RateWindow computes rates over the last 200 messages", () => {
  const window = new RateWindow();
  for (let at = 0; at < 300; at += 1) window.add(at < 100 ? 1_000_000 : 10, at * 10);
  // 200 messages of 10 bytes, the first of them 1.99 s before the last.
  expect(window.getRates(3_000)).toEqual({ messagesPerSecond: 200 / 1.99, bytesPerSecond: 2_000 / 1.99 });
});

test("RateWindow resets after a second without messages", () => {
  const window = new RateWindow();
  window.add(10, 0);
  window.add(10, 500);
  expect(window.getRates(1_500)).toEqual({ messagesPerSecond: 4, bytesPerSecond: 40 });
  expect(window.getRates(1_501)).toEqual({ messagesPerSecond: 0, bytesPerSecond: 0 });
  window.add(10, 2_000);
  window.add(10, 2_100);
  expect(window.getRates(2_100).messagesPerSecond).toBeCloseTo(20);
});

test("RateWindow reports zero for one message, or several at the same instant", () => {
  const window = new RateWindow();
  window.add(10, 5);
  expect(window.getRates(5).messagesPerSecond).toBe(0);
  window.add(10, 5);
  expect(window.getRates(5).messagesPerSecond).toBe(0);
});
