import { expect, test } from "vitest";
import { InFlightLimit } from "#lib/limits/in-flight-limit.ts";

function countTaken(limit: InFlightLimit, network: string): number {
  let taken = 0;
  while (limit.take(network)) taken++;
  return taken;
}

test("beyond the limit, other networks share a reserve of the same size", () => {
  const limit = new InFlightLimit(40);
  expect(["a", "b", "c", "d", "e"].map((network) => countTaken(limit, network))).toEqual([40, 16, 16, 8, 0]);
  limit.release("a");
  expect([limit.take("a"), limit.take("e")]).toEqual([false, true]);
});
