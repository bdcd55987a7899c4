import { expect, onTestFinished, test, vi } from "vitest";
import { createLogger } from "#lib/log/logger.ts";
import { createDebouncedLog } from "#node/peer/debounced-log.ts";

test("the debounced log writes the first line at once, then the last line of each second", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const lines: unknown[] = [];
  const log = createDebouncedLog(
    createLogger("info", (line) => {
      const { level, msg, n } = JSON.parse(line) as Readonly<Record<string, unknown>>;
      lines.push([level, msg, n]);
    }),
  );
  log("info", "up", { n: 1 });
  expect(lines).toEqual([["info", "up", 1]]);
  log("warn", "down", { n: 2 });
  log("info", "up", { n: 3 });
  log("warn", "down", { n: 4 });
  vi.advanceTimersByTime(999);
  expect(lines).toHaveLength(1);
  vi.advanceTimersByTime(1);
  expect(lines.splice(0)).toEqual([
    ["info", "up", 1],
    ["warn", "down", 4],
  ]);
  log("info", "up", { n: 5 });
  vi.advanceTimersByTime(1_000);
  vi.advanceTimersByTime(1_000);
  log("warn", "down", { n: 6 });
  expect(lines).toEqual([
    ["info", "up", 5],
    ["warn", "down", 6],
  ]);
});
