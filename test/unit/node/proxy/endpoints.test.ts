/** The order in which the proxy tries members, and which members it skips. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { Endpoints, type EndpointsOptions } from "#node/proxy/endpoints.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const M = ["http://10.0.0.1:1", "http://10.0.0.2:1", "http://10.0.0.3:1"];

/** Opens the endpoints of a fake cluster, which reports the client URLs in `urls`. */
async function open(options: Partial<EndpointsOptions> = {}): Promise<{
  endpoints: Endpoints;
  asked: () => number;
  answer: (urls: readonly string[] | undefined) => void;
}> {
  let count = 0;
  let urls: readonly string[] | undefined = M;
  const endpoints = await Endpoints.open({
    fetchUrls: () => {
      count++;
      return Promise.resolve(urls);
    },
    refreshIntervalMs: 30_000,
    failureWaitMs: 5_000,
    logger: silentLogger,
    random: () => 0.999,
    ...options,
  });
  return {
    endpoints,
    asked: () => count,
    answer: (now) => {
      urls = now;
    },
  };
}

const listAvailableUrls = (endpoints: Endpoints): string[] =>
  endpoints.available().map(({ url }) => url.text);

test("the proxy shuffles its endpoints at each refresh", async () => {
  const numbers = [0.999, 0.999, 0, 0];
  const { endpoints, asked } = await open({ random: () => numbers.shift() ?? 0 });
  expect(listAvailableUrls(endpoints)).toEqual(M);
  await vi.advanceTimersByTimeAsync(30_000);
  expect(asked()).toBe(2);
  expect(listAvailableUrls(endpoints)).toEqual([M[1], M[2], M[0]]);
  endpoints.close();
});

test("the proxy skips a failed endpoint until the failure wait ends or it refreshes", async () => {
  const lines: string[] = [];
  const logger = createLogger("info", (line) => lines.push((JSON.parse(line) as { msg: string }).msg));
  const { endpoints } = await open({ logger });
  const [first] = endpoints.available();
  first?.fail();
  first?.fail();
  expect(listAvailableUrls(endpoints)).toEqual(M.slice(1));
  await vi.advanceTimersByTimeAsync(4_999);
  expect(listAvailableUrls(endpoints)).toEqual(M.slice(1));
  await vi.advanceTimersByTimeAsync(1);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  expect(lines).toEqual([
    "endpoints found",
    "marked endpoint unavailable",
    "marked endpoint available, to retest connectivity",
  ]);
  await vi.advanceTimersByTimeAsync(24_000);
  endpoints.available()[1]?.fail();
  expect(listAvailableUrls(endpoints)).toHaveLength(2);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  endpoints.close();
});

test("without endpoints, the proxy refreshes every second unless a short interval is set", async () => {
  for (const [refreshIntervalMs, times] of [
    [30_000, 4],
    [20_000, 1],
  ] as const) {
    const { endpoints, asked, answer } = await open({ refreshIntervalMs });
    answer([]);
    await vi.advanceTimersByTimeAsync(refreshIntervalMs);
    expect(listAvailableUrls(endpoints)).toEqual([]);
    const before = asked();
    await vi.advanceTimersByTimeAsync(4_000);
    expect(asked() - before).toBe(times === 1 ? 0 : times);
    answer(M);
    await vi.advanceTimersByTimeAsync(refreshIntervalMs);
    expect(listAvailableUrls(endpoints)).toEqual(M);
    endpoints.close();
  }
});

test("the proxy keeps its endpoints when a refresh fails", async () => {
  const { endpoints, answer } = await open();
  answer(undefined);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  endpoints.close();
});

test("the proxy logs and skips invalid endpoint URLs", async () => {
  const lines: string[] = [];
  const { endpoints } = await open({
    fetchUrls: () => Promise.resolve(["", "http://nowhere", ...M]),
    logger: createLogger("info", (line) => lines.push(line)),
  });
  expect(listAvailableUrls(endpoints)).toEqual(M);
  expect(lines.filter((line) => line.includes("upstream URL invalid"))).toHaveLength(2);
  endpoints.close();
});

test("closed proxy endpoints leave no timer and stop refreshing", async () => {
  const { endpoints, asked } = await open();
  endpoints.available()[0]?.fail();
  endpoints.close();
  expect(vi.getTimerCount()).toBe(0);
  endpoints.available()[0]?.fail();
  expect(vi.getTimerCount()).toBe(0);
  expect(asked()).toBe(1);
});

test("proxy endpoints that are closed during a refresh do not refresh again", async () => {
  const answers: ((urls: readonly string[]) => void)[] = [];
  const opening = open({ fetchUrls: () => new Promise((resolve) => answers.push(resolve)) });
  answers.shift()?.(M);
  const { endpoints } = await opening;
  await vi.advanceTimersByTimeAsync(30_000);
  endpoints.close();
  answers.shift()?.(M);
  await vi.advanceTimersByTimeAsync(0);
  expect(vi.getTimerCount()).toBe(0);
});

test("a proxy's refresh interval and failure wait may exceed the range of a timer", async () => {
  const { endpoints, asked } = await open({ refreshIntervalMs: 2 ** 32, failureWaitMs: 2 ** 32 });
  endpoints.available()[0]?.fail();
  await vi.advanceTimersByTimeAsync(100);
  expect([asked(), listAvailableUrls(endpoints)]).toEqual([1, M.slice(1)]);
  endpoints.close();
});
