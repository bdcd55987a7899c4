import { expect, test } from "vitest";
import { identifyClient } from "#lib/limits/client.ts";
import { LaneUser } from "#lib/limits/lane-queue.ts";
import { TurnOrder } from "#lib/limits/turn-order.ts";

test("a new network goes before networks that have used a little time", () => {
  const order = new TurnOrder<LaneUser>(() => 0);
  const busy = Array.from({ length: 50 }, (_, n) => order.find(identifyClient(`10.0.${n}.1`)));
  // The clock runs ahead of networks that are idle between their requests, so they have their whole credit.
  for (let round = 0; round < 2; round++) for (const address of busy) order.charge(address, 1);
  for (const address of busy) order.add(address, new LaneUser());
  const newcomer = order.find(identifyClient("192.0.2.1"));
  order.add(newcomer, new LaneUser());
  let turns = 0;
  for (let next = order.next; next !== undefined && next !== newcomer; next = order.next) {
    order.charge(next, 1);
    turns++;
  }
  expect(turns).toBeLessThanOrEqual(busy.length);
});

test("a network keeps its record when its addresses are forgotten", () => {
  const order = new TurnOrder<LaneUser>(() => 0);
  const first = order.find({ network: "a", address: "first" });
  for (let n = 0; n < 10_000; n++) order.find({ network: "a", address: String(n) });
  const again = order.find({ network: "a", address: "first" });
  expect([again === first, again.network === first.network]).toEqual([false, true]);
});
