import { MessageChannel } from "node:worker_threads";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Ticker } from "#node/member/ticker.ts";
import { pauseProcess } from "#test/support/pause-process.ts";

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

test("after a pause of the process, a ticker ticks once, after the messages that arrived meanwhile", async () => {
  vi.useRealTimers();
  const events: string[] = [];
  const { port1, port2 } = new MessageChannel();
  port2.once("message", () => events.push("heartbeat"));
  await new Promise<void>((resolve) => {
    const ticker = new Ticker(10, () => {
      events.push("tick");
      ticker.stop();
      resolve();
    });
    // Timers run right after immediates, before any input is read.
    setImmediate(() => {
      ticker.start();
      port1.postMessage("");
      pauseProcess(50);
    });
  });
  port1.close();
  expect(events).toEqual(["heartbeat", "tick"]);
});
