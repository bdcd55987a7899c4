import { expect, test } from "vitest";
import { Keepalive } from "#etcd-api/server/http2/keepalive.ts";

const times = { minTimeMs: 5000, intervalMs: 60_000, timeoutMs: 20_000 };

test("keepalive pings an idle client, and closes the connection without a reply", () => {
  const keepalive = new Keepalive(times, 0);
  expect(keepalive.getDueAction(59_999)).toBe("nothing");
  expect(keepalive.getDueAction(60_000)).toBe("ping");
  expect(keepalive.getDueAction(79_999)).toBe("nothing");
  keepalive.recordInput(79_999);
  expect(keepalive.getDueAction(80_000)).toBe("nothing");
  expect(keepalive.getDueAction(139_999)).toBe("ping");
  expect(keepalive.getDueAction(159_999)).toBe("close");
});

test("keepalive lets a client with calls ping every five seconds, and tolerates two early pings", () => {
  const keepalive = new Keepalive(times, 0);
  const inTime = [0, 5000, 10_000, 15_000].map((now) => keepalive.recordClientPing(now, true, false));
  expect(inTime).toEqual([true, true, true, true]);
  expect([16_000, 17_000, 18_000].map((now) => keepalive.recordClientPing(now, true, false))).toEqual([
    true,
    true,
    false,
  ]);
});

test("keepalive rejects frequent pings from a client without calls", () => {
  const keepalive = new Keepalive(times, 0);
  const pings = [0, 100_000, 200_000, 300_000].map((now) => keepalive.recordClientPing(now, false, false));
  expect(pings).toEqual([true, true, true, false]);
});

test("keepalive resets the count of early pings when data is sent to the client", () => {
  const keepalive = new Keepalive(times, 0);
  const pings = Array.from({ length: 100 }, (_, now) => keepalive.recordClientPing(now, true, now % 3 === 0));
  expect(pings).not.toContain(false);
});

test("a keepalive setting of 0 selects grpc-go's default", () => {
  const keepalive = new Keepalive({ minTimeMs: 0, intervalMs: 0, timeoutMs: 20_000 }, 0);
  expect(keepalive.getDueAction(7_199_999)).toBe("nothing");
  expect(keepalive.getDueAction(7_200_000)).toBe("ping");
  const pings = [0, 299_999, 599_998, 899_997].map((now) => keepalive.recordClientPing(now, true, false));
  expect(pings).toEqual([true, true, true, false]);
});
