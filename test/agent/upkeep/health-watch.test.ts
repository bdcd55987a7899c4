import { expect, test } from "vitest";
import { type HealthPort, HealthWatch } from "#agent/upkeep/health-watch.ts";
import { member } from "#test/discovery/support/signed-messages.ts";

test.for([
  [2, true],
  [3, undefined],
] as const)(
  "without metrics, %i answering voters of four mean a lost quorum: %s",
  async ([count, isOutage]) => {
    const members = [1, 2, 3, 4].map((n) => member(n));
    const seen = members.map(({ id }, at) => ({
      id,
      answers: at < count,
      serves: false,
      hasLeader: undefined,
    }));
    const port = { id: "a1", clusterId: "c1", look: () => Promise.resolve(seen), date: () => 0 };
    const watch = new HealthWatch(port as unknown as HealthPort);
    watch.advance(60_000);
    expect((await watch.outage({ members }))?.isOutage).toBe(isOutage);
  },
);
