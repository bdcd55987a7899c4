import { afterEach, expect, test, vi } from "vitest";
import { clockMicroseconds, formatTimestamp } from "../../src/lib/timestamp.ts";

afterEach(() => vi.useRealTimers());

const AT = Date.UTC(2026, 10, 21, 4, 5, 6) * 1000;

test.each([
  [AT + 123_456, 0, "2026-11-21T04:05:06.123456Z"],
  [AT + 120_000, 0, "2026-11-21T04:05:06.120000Z"],
  [AT + 7, 0, "2026-11-21T04:05:06.000007Z"],
  [AT, 0, "2026-11-21T04:05:06.000000Z"],
  [AT + 500_000, 60, "2026-11-21T05:05:06.500000+0100"],
  [AT + 500_000, -570, "2026-11-20T18:35:06.500000-0930"],
])("%d with %d minutes is %s", (microseconds, offset, text) => {
  expect(formatTimestamp(microseconds, offset)).toBe(text);
});

test("the zone is the machine's", () => {
  const offset = -new Date(AT / 1000).getTimezoneOffset();
  expect(formatTimestamp(AT)).toBe(formatTimestamp(AT, offset));
});

/** How far the clock is outside two readings of the system clock. The process may be paused between the readings. */
function errorMicroseconds(): number {
  const [before, now, after] = [Date.now() * 1000, clockMicroseconds(), Date.now() * 1000];
  return Math.max(before - now, now - after);
}

test("the clock follows one that is set, to and fro", () => {
  expect(errorMicroseconds()).toBeLessThanOrEqual(3000);
  vi.useFakeTimers({ toFake: ["Date"], now: Date.UTC(2031, 0, 1) });
  expect(formatTimestamp(clockMicroseconds(), 0)).toMatch(/^2031-01-01T00:00:00/);
  vi.useRealTimers();
  expect(errorMicroseconds()).toBeLessThanOrEqual(3000);
});
