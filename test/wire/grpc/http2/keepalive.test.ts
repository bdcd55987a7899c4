import { expect, test } from "vitest";
import { Keepalive } from "#wire/grpc/http2/keepalive.ts";

const times = { minTimeMs: 5000, intervalMs: 60_000, timeoutMs: 20_000 };

test("a silent client is pinged, and given up when it does not answer", () => {
  const keepalive = new Keepalive(times, 0);
  expect(keepalive.due(59_999)).toBe("nothing");
  expect(keepalive.due(60_000)).toBe("ping");
  expect(keepalive.due(79_999)).toBe("nothing");
  keepalive.received(79_999);
  expect(keepalive.due(80_000)).toBe("nothing");
  expect(keepalive.due(139_999)).toBe("ping");
  expect(keepalive.due(159_999)).toBe("close");
});

test("pings of a client with calls may come every five seconds; two strikes are forgiven", () => {
  const keepalive = new Keepalive(times, 0);
  const inTime = [0, 5000, 10_000, 15_000].map((now) => keepalive.clientPinged(now, true, false));
  expect(inTime).toEqual([true, true, true, true]);
  expect([16_000, 17_000, 18_000].map((now) => keepalive.clientPinged(now, true, false))).toEqual([
    true,
    true,
    false,
  ]);
});

test("without calls it is two hours", () => {
  const keepalive = new Keepalive(times, 0);
  const pings = [0, 100_000, 200_000, 300_000].map((now) => keepalive.clientPinged(now, false, false));
  expect(pings).toEqual([true, true, true, false]);
});

test("what was sent to the client forgives all", () => {
  const keepalive = new Keepalive(times, 0);
  const pings = Array.from({ length: 100 }, (_, now) => keepalive.clientPinged(now, true, now % 3 === 0));
  expect(pings).not.toContain(false);
});

test("0 is what grpc-go takes by itself", () => {
  const keepalive = new Keepalive({ minTimeMs: 0, intervalMs: 0, timeoutMs: 20_000 }, 0);
  expect(keepalive.due(7_199_999)).toBe("nothing");
  expect(keepalive.due(7_200_000)).toBe("ping");
  const pings = [0, 299_999, 599_998, 899_997].map((now) => keepalive.clientPinged(now, true, false));
  expect(pings).toEqual([true, true, true, false]);
});
