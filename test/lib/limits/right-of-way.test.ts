import { expect, test } from "vitest";
import { NetworkUsage, RightOfWay, Usage } from "#lib/limits/right-of-way.ts";

/**
 * Simulates ten seconds in which a heavy client always has work and a light client sends one request per interval.
 * Returns the heavy client's share of the time.
 */
function heavyShare(intervalMs: number): number {
  const rightOfWay = new RightOfWay();
  const heavy = new Usage(0);
  const light = new Usage(0);
  let workedMs = 0;
  for (let now = 0; now < 10_000; now++) {
    if (now % intervalMs === 0) {
      rightOfWay.began(light, now);
      rightOfWay.used(light, now, 0.2);
    }
    if (rightOfWay.restMs(heavy, now) > 0) continue;
    rightOfWay.began(heavy, now);
    rightOfWay.used(heavy, now + 1, 1);
    workedMs++;
  }
  return workedMs / 10_000;
}

test("a heavy client gets a third of the time beside an active light one", () => {
  expect(heavyShare(20)).toBeCloseTo(1 / 3, 1);
});

test("a heavy client keeps over 95 % of the time beside one health check a second", () => {
  expect(heavyShare(1000)).toBeGreaterThan(0.95);
});

test("a heavy client never rests while it is alone", () => {
  expect(heavyShare(Number.NaN)).toBe(1);
});

/** Lets the clients that `pick` returns work without a pause for two seconds. */
function keepBusy(rightOfWay: RightOfWay, pick: (now: number) => Usage): void {
  for (let now = 0; now < 2000; now++) {
    const client = pick(now);
    rightOfWay.began(client, now);
    rightOfWay.used(client, now + 1, 1);
  }
}

test("a network that uses a new address for each request is heavy, and yields to other networks", () => {
  const rightOfWay = new RightOfWay();
  const network = new NetworkUsage(0);
  keepBusy(rightOfWay, (now) => new Usage(now, network));
  rightOfWay.began(new Usage(2000), 2000);
  expect(rightOfWay.yields(new Usage(2000, network), 2000)).toBe(true);
});

test("an address in a heavy network has priority only over its heavy neighbours", () => {
  const rightOfWay = new RightOfWay();
  const network = new NetworkUsage(0);
  const neighbour = new Usage(0, network);
  const stranger = new Usage(0);
  keepBusy(rightOfWay, (now) => [neighbour, stranger][now % 3] ?? new Usage(now, network));
  rightOfWay.began(new Usage(2000, network), 2000);
  expect([rightOfWay.yields(neighbour, 2000), rightOfWay.yields(stranger, 2000)]).toEqual([true, false]);
});

test("one heavy address does not make its neighbours heavy", () => {
  const network = new NetworkUsage(0);
  const heavy = new Usage(0, network);
  keepBusy(new RightOfWay(), () => heavy);
  expect([heavy.isHeavy, new Usage(2000, network).isHeavy]).toEqual([true, false]);
});
