import { expect, test } from "vitest";
import { type HealthIo, HealthWatch } from "#agent/rules/health/health-watch.ts";
import { member } from "#test/unit/discovery/support/signed-messages.ts";

test.for([
  ["no-leader down down down", true],
  ["no-leader has-leader down down", undefined],
  ["not-serving answers answers down", true],
  ["not-serving answers answers answers", undefined],
  ["not-serving not-serving not-serving down", true],
  ["answers down down down", undefined],
  ["down down down down", undefined],
] as const)("the first of the members %j has evidence of a lost quorum: %s", async ([results, isOutage]) => {
  const members = [1, 2, 3, 4].map((n) => member(n));
  const seen = members.map(({ id }, at) => ({ id, result: results.split(" ")[at] }));
  const port = { id: "a1", clusterId: "c1", check: () => Promise.resolve(seen), date: () => 0 };
  const watch = new HealthWatch(port as unknown as HealthIo);
  watch.advance(60_000);
  expect((await watch.detectOutage({ members }))?.isOutage).toBe(isOutage);
});
