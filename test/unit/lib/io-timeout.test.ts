import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { IoTimeout } from "#lib/io-timeout.ts";
import { pauseProcess } from "#test/support/pause-process.ts";
import { stopClock } from "#test/support/stop-clock.ts";

async function advance(ms: number): Promise<void> {
  vi.advanceTimersByTime(ms);
  await setImmediate();
}

test("an I/O timeout expires once, exactly its time after the last progress", async () => {
  stopClock("setTimeout", "clearTimeout");
  const expired = vi.fn<() => void>();
  const timeout = new IoTimeout(50, expired);
  await advance(49);
  timeout.refresh();
  await advance(49);
  expect(expired).not.toHaveBeenCalled();
  await advance(1);
  expect(expired).toHaveBeenCalledOnce();
  timeout.refresh();
  await advance(100);
  expect(expired).toHaveBeenCalledOnce();
});

test.for(["clear", "refresh"] as const)(
  "input that is pending at the deadline can still %s an I/O timeout",
  async (action) => {
    stopClock("setTimeout", "clearTimeout");
    const expired = vi.fn<() => void>();
    const timeout = new IoTimeout(50, expired);
    vi.advanceTimersByTime(50);
    timeout[action]();
    await setImmediate();
    expect(expired).not.toHaveBeenCalled();
  },
);

test("a pause of the process does not use up an I/O timeout", async () => {
  const events: string[] = [];
  await new Promise<void>((resolve) => {
    const timeout = new IoTimeout(20, () => resolve(void events.push("timeout")));
    timeout.refresh();
    setTimeout(() => setTimeout(() => events.push("soon after the pause"), 1), 20);
    pauseProcess(40);
  });
  expect(events).toEqual(["soon after the pause", "timeout"]);
});
