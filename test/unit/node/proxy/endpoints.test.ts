/** The order in which the proxy tries members, and which members it skips. */
import { Socket } from "node:net";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { must } from "#lib/assert.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { type Endpoint, Endpoints, type EndpointsOptions } from "#node/proxy/endpoints.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

const M = ["http://10.0.0.1:1", "http://10.0.0.2:1", "http://10.0.0.3:1"];
const MEMBERS = M.map((url) => ({ peerUrls: [`${url}0`], clientUrls: [url] }));

function open(options: Partial<EndpointsOptions> = {}): Endpoints {
  const endpoints = new Endpoints({
    failureWaitMs: 5_000,
    logger: silentLogger,
    random: () => 0.999,
    ...options,
  });
  endpoints.update(MEMBERS);
  return endpoints;
}

const listAvailableUrls = (endpoints: Endpoints): string[] =>
  endpoints.available().map(({ url }) => url.text);
const get = (endpoints: Endpoints, at: number): Endpoint =>
  must(endpoints.all[at], () => `no endpoint ${at}`);

test("the proxy shuffles its endpoints when they change, but stays with the one in use until it leaves", () => {
  const lines: string[] = [];
  const endpoints = open({ random: () => 0, logger: createLogger("info", (line) => lines.push(line)) });
  expect(listAvailableUrls(endpoints)).toEqual(M.toReversed());
  endpoints.update([...MEMBERS, { peerUrls: [], clientUrls: ["http://new:1"] }]);
  expect(listAvailableUrls(endpoints)).toEqual([M[2], "http://new:1", M[1], M[0]]);
  expect(lines).toEqual([]);
  endpoints.update(MEMBERS.slice(0, 1));
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { msg: "proxy left a member", endpoint: M[2], reason: "it is no longer a member of the cluster" },
  ]);
});

test("the proxy logs why it leaves a member, and does not return before that member passes a health check", () => {
  const lines: string[] = [];
  const endpoints = open({ logger: createLogger("info", (line) => lines.push(line)) });
  const first = get(endpoints, 0);
  first.illness = "no leader";
  endpoints.prefer(get(endpoints, 1));
  first.illness = undefined;
  endpoints.update(MEMBERS);
  endpoints.rebalance();
  expect(listAvailableUrls(endpoints)).toEqual([M[1], M[2], M[0]]);
  expect(lines.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { msg: "proxy left a member", endpoint: M[0], reason: "no leader" },
  ]);
});

test("the proxy changes to its preferred member only after the last client of the present one has gone", () => {
  const endpoints = open();
  const preferred = get(endpoints, 0);
  preferred.illness = "no leader";
  endpoints.prefer(get(endpoints, 1));
  const client = new Socket();
  endpoints.assign(client);
  preferred.illness = undefined;
  preferred.isHealthy = true;
  endpoints.rebalance();
  expect(endpoints.confirmed()[0]?.url.text).toBe(M[1]);
  client.emit("close");
  endpoints.rebalance();
  expect(endpoints.confirmed()[0]?.url.text).toBe(M[0]);
});

test("thirty proxies are spread as before once the members have restarted one by one", () => {
  const proxies = Array.from({ length: 30 }, (_, at) => {
    const numbers = [0, (at % 2) / 2, (at % 3) / 3];
    return open({ random: () => numbers.shift() ?? 0 });
  });
  const listUsed = () => proxies.map((endpoints) => listAvailableUrls(endpoints)[0]);
  const before = listUsed();
  expect(new Set(before).size).toBe(3);
  for (const down of [...M, undefined])
    for (const endpoints of proxies) {
      for (const endpoint of endpoints.all) {
        endpoint.isHealthy = endpoint.url.text !== down;
        endpoint.illness = endpoint.isHealthy ? undefined : "down";
      }
      endpoints.prefer(must(endpoints.available()[0], () => "no endpoint"));
      endpoints.rebalance();
    }
  expect(listUsed()).toEqual(before);
});

test("the proxy only tries an unhealthy member if no other is left", () => {
  const endpoints = open();
  get(endpoints, 0).illness = "no leader";
  expect(listAvailableUrls(endpoints)).toEqual(M.slice(1));
  for (const at of [1, 2]) get(endpoints, at).fail("reset");
  expect(listAvailableUrls(endpoints)).toEqual([M[0]]);
});

test("the proxy skips a failed endpoint until the failure wait ends, even if it refreshes", () => {
  const lines: string[] = [];
  const endpoints = open({
    logger: createLogger("info", (line) => lines.push((JSON.parse(line) as { msg: string }).msg)),
  });
  get(endpoints, 0).fail("reset");
  get(endpoints, 0).fail("reset");
  vi.advanceTimersByTime(4_999);
  endpoints.update(MEMBERS);
  expect(listAvailableUrls(endpoints)).toEqual(M.slice(1));
  vi.advanceTimersByTime(1);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  expect(lines).toEqual(["marked endpoint unavailable", "marked endpoint available, to retest connectivity"]);
});

test("if no endpoint is left, a refresh lets requests try them again, but does not confirm them", () => {
  const endpoints = open();
  for (const endpoint of endpoints.all) endpoint.fail("reset");
  expect(listAvailableUrls(endpoints)).toEqual([]);
  endpoints.update(MEMBERS);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  expect(endpoints.confirmed()).toEqual([]);
  get(endpoints, 1).forgetFailure();
  expect(listAvailableUrls(endpoints)).toEqual([M[1], M[0], M[2]]);
});

test("the proxy tries a preferred endpoint first, and one with a mismatch last", () => {
  const endpoints = open();
  get(endpoints, 0).mismatch = "silent";
  endpoints.prefer(get(endpoints, 2));
  expect(listAvailableUrls(endpoints)).toEqual(M.toReversed());
  expect(endpoints.confirmed()).toHaveLength(2);
});

test("an endpoint is checked at its member's current peer URLs", () => {
  const endpoints = open();
  endpoints.update([{ peerUrls: ["http://moved:1"], clientUrls: M.slice(0, 1) }]);
  expect(endpoints.all.map(({ peerUrls }) => peerUrls)).toEqual([["http://moved:1"]]);
});

test("the proxy logs and skips invalid endpoint URLs", () => {
  const lines: string[] = [];
  const endpoints = open({ logger: createLogger("info", (line) => lines.push(line)) });
  endpoints.update([{ peerUrls: [], clientUrls: ["", "http://nowhere"] }, ...MEMBERS]);
  expect(listAvailableUrls(endpoints)).toEqual(M);
  expect(lines.filter((line) => line.includes("upstream URL invalid"))).toHaveLength(2);
});

test("a proxy's failure wait may exceed the range of a timer", () => {
  const endpoints = open({ failureWaitMs: 2 ** 32 });
  get(endpoints, 0).fail("reset");
  vi.advanceTimersByTime(100);
  expect(listAvailableUrls(endpoints)).toEqual(M.slice(1));
});
