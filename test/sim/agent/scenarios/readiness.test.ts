/** Scenarios for the check of whether it is safe to stop one more machine. */
import { expect, test } from "vitest";
import { checkSafeToStop } from "#test/sim/agent/checkers/stop-is-safe.ts";
import type { Host } from "#test/sim/agent/host.ts";
import { scenario } from "#test/sim/agent/script.ts";

async function isSafe(host: Host): Promise<boolean> {
  return (await checkSafeToStop(host))?.isReady ?? false;
}

test(
  "a rolling restart that waits for each machine to report a safe stop keeps a quorum, while the service is down",
  scenario(async ({ world, wait }) => {
    world.service.isDown = true;
    for (const host of world.hosts) {
      host.agent?.stop.abort();
      await wait(0.001);
      expect(await Promise.all(world.hosts.map(isSafe))).toEqual([false, false, false]);
      while (!(await isSafe(host))) await wait(1);
    }
    world.service.isDown = false;
  }),
);

test(
  "a follower that hears the leader but stores nothing forbids a stop",
  scenario(async ({ m2, m3, wait }) => {
    m3.conditions.add("lagging");
    await wait(1);
    const reason = "m3 is stuck: its member runs, but answers no reads";
    expect(await checkSafeToStop(m2)).toMatchObject({ isReady: false, reason });
    m3.conditions.clear();
    await wait(2);
    expect(await isSafe(m2)).toBe(true);
  }),
);

test(
  "a spare answers for its cluster, and says no from a voter's death until it has replaced that voter",
  scenario(async ({ world, m3, wait, getLeader }) => {
    const spare = world.addHost().powerOn();
    await wait(10);
    expect(await isSafe(spare)).toBe(true);
    m3.destroy();
    while (!(await isSafe(spare))) await wait(0.2);
    const voters = getLeader().data.applied.members.filter(({ isLearner }) => !isLearner);
    expect(voters.map(({ name }) => name).toSorted()).toEqual(["m1", "m2", spare.name]);
  }),
);
