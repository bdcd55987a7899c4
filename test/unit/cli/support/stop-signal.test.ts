import { afterEach, expect, test } from "vitest";
import { waitForStopSignal } from "#cli/support/stop-signal.ts";

afterEach(() => {
  process.removeAllListeners("SIGTERM");
  process.removeAllListeners("SIGINT");
});

test("the first signal requests a stop, repeats within 500 ms are ignored, and a later one forces it", async () => {
  const insisted: string[] = [];
  let now = 1000;
  const first = waitForStopSignal(
    (signal) => insisted.push(signal),
    () => now,
  );
  process.emit("SIGINT", "SIGINT");
  process.emit("SIGINT", "SIGINT");
  expect(await first).toBe("SIGINT");
  now += 499;
  process.emit("SIGTERM", "SIGTERM");
  expect(insisted).toEqual([]);
  now += 1;
  process.emit("SIGTERM", "SIGTERM");
  expect(insisted).toEqual(["SIGTERM"]);
});
