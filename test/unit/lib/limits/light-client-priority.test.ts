import { expect, test } from "vitest";
import { AddressUsage, LightClientPriority, NetworkUsage } from "#lib/limits/light-client-priority.ts";

/**
 * Simulates ten seconds in which a heavy client always has work and a light client sends one request per interval.
 * Returns the heavy client's share of the time.
 */
function measureHeavyShare(intervalMs: number): number {
  const priority = new LightClientPriority();
  const heavy = new AddressUsage(0);
  const light = new AddressUsage(0);
  let workedMs = 0;
  for (let now = 0; now < 10_000; now++) {
    if (now % intervalMs === 0) {
      priority.recordStart(light, now);
      priority.recordWork(light, now, 0.2);
    }
    if (priority.getRestMs(heavy, now) > 0) continue;
    priority.recordStart(heavy, now);
    priority.recordWork(heavy, now + 1, 1);
    workedMs++;
  }
  return workedMs / 10_000;
}

test("a heavy client gets a third of the time beside an active light one", () => {
  expect(measureHeavyShare(20)).toBeCloseTo(1 / 3, 1);
});

test("a heavy client keeps over 95 % of the time beside one health check a second", () => {
  expect(measureHeavyShare(1000)).toBeGreaterThan(0.95);
});

test("a heavy client never rests while it is alone", () => {
  expect(measureHeavyShare(Number.NaN)).toBe(1);
});

/** Lets the clients that `pick` returns work without a pause for two seconds. */
function keepBusy(priority: LightClientPriority, pick: (now: number) => AddressUsage): void {
  for (let now = 0; now < 2000; now++) {
    const client = pick(now);
    priority.recordStart(client, now);
    priority.recordWork(client, now + 1, 1);
  }
}

test("a network that uses a new address for each request is heavy, and yields to other networks", () => {
  const priority = new LightClientPriority();
  const network = new NetworkUsage(0);
  keepBusy(priority, (now) => new AddressUsage(now, network));
  priority.recordStart(new AddressUsage(2000), 2000);
  expect(priority.mustYield(new AddressUsage(2000, network), 2000)).toBe(true);
});

test("an address in a heavy network has priority only over its heavy neighbours", () => {
  const priority = new LightClientPriority();
  const network = new NetworkUsage(0);
  const neighbour = new AddressUsage(0, network);
  const outsider = new AddressUsage(0);
  keepBusy(priority, (now) => [neighbour, outsider][now % 3] ?? new AddressUsage(now, network));
  priority.recordStart(new AddressUsage(2000, network), 2000);
  expect([priority.mustYield(neighbour, 2000), priority.mustYield(outsider, 2000)]).toEqual([true, false]);
});

test("one heavy address does not make its neighbours heavy", () => {
  const network = new NetworkUsage(0);
  const heavy = new AddressUsage(0, network);
  keepBusy(new LightClientPriority(), () => heavy);
  expect([heavy.isHeavy, new AddressUsage(2000, network).isHeavy]).toEqual([true, false]);
});
