import { beforeEach, expect, test, vi } from "vitest";
import { createLimitLog } from "#discovery/service/storage-limit.ts";
import { createLoggerWithSink } from "#lib/log/logger.ts";

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

function open() {
  const lines: string[] = [];
  const logger = createLoggerWithSink("warn", ({ network, limit }) =>
    lines.push(`${String(network)} ${String(limit)}`),
  );
  return { lines, log: createLimitLog(logger) };
}

test("a network is named once for each limit, and again after ten quiet minutes", () => {
  const { lines, log } = open();
  for (let minute = 0; minute < 30; minute++) {
    log(`192.0.2.${minute}`, "rate-limit");
    log("192.0.2.1", "memory-limit");
    vi.advanceTimersByTime(60_000);
  }
  expect(lines.splice(0)).toEqual(["192.0.2.0/24 --rate-limit", "192.0.2.0/24 --memory-limit"]);
  vi.advanceTimersByTime(600_000);
  log("192.0.2.1", "rate-limit");
  expect(lines).toEqual(["192.0.2.0/24 --rate-limit"]);
});

test("a flood from many networks causes one line a second, and those left out are named later", () => {
  const { lines, log } = open();
  const flood = (): void => {
    for (let network = 1; network <= 5000; network++) log(`2001:db8:${network}::1`, "client-limit");
  };
  flood();
  expect(lines).toHaveLength(100);
  vi.advanceTimersByTime(2500);
  flood();
  expect(lines.slice(100)).toEqual(["2001:db8:101::/48 --client-limit", "2001:db8:102::/48 --client-limit"]);
});
