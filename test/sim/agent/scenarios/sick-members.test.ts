import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { checkSafeToStop } from "#test/sim/agent/checkers/stop-is-safe.ts";
import { listVoters } from "#test/sim/agent/etcd/log.ts";
import { scenario } from "#test/sim/agent/script.ts";

test(
  "a leader that hangs with open ports is replaced, and stays out when it goes on",
  scenario(async ({ world, m1, wait }, first) => {
    const spare = world.addHost().powerOn();
    const hungId = m1.member?.id;
    m1.conditions.add("hangs");
    await wait(12);
    expect(m1.member?.status.role).toBe("leader");
    expect((await spare.agent?.api.status())?.activity).toMatchObject({
      reason: expect.stringMatching(/m1 .* is stuck/) as string,
      leftMs: expect.any(Number) as number,
    });
    await wait(20);
    expect(listVoters(first.committed).map(({ name }) => name)).toContain(spare.name);
    m1.conditions.delete("hangs");
    await wait(5);
    expect(m1.member?.id).not.toBe(hungId);
  }),
);

test(
  "a newcomer that is no spare waits for a member that hangs, instead of exiting",
  scenario(
    async ({ world, m2, wait }) => {
      m2.conditions.add("hangs");
      world.addHost().powerOn();
      await wait(30);
      expect(world.states.counts).toMatchObject({ "hung voter replaced": 1, "cluster full": 0 });
    },
    { isSpare: false },
  ),
);

test(
  "a member that votes without serving leaves DNS and holds back a stop, but is never replaced",
  scenario(async ({ world, m1, m2, wait }, first) => {
    world.addHost().powerOn();
    m2.conditions.add("onlyVotes");
    await wait(60);
    expect(first.committed.removedIds).toEqual([]);
    const reported = world.service.report?.health?.members.find(({ id }) => id === m2.member?.id);
    expect(reported).toMatchObject({ state: "unreachable", condition: "stuck" });
    expect((await checkSafeToStop(m1))?.reason).toContain("m2 is stuck");
    m2.conditions.delete("onlyVotes");
  }),
);

test(
  "a learner that catches up and then hangs is not promoted",
  scenario(async ({ world, operator, wait }, first) => {
    await operator.resize(4);
    const newcomer = world.addHost().powerOn();
    await world.waitFor(() => newcomer.member !== undefined, 60_000);
    // Its keys seem to differ, which holds back the promotion until it hangs.
    const learner = must(newcomer.member, () => "the learner has not started");
    learner.hasForeignKeys = true;
    await wait(4);
    newcomer.conditions.add("hangs");
    await wait(3);
    learner.hasForeignKeys = false;
    await wait(5);
    expect(listVoters(first.committed)).toHaveLength(3);
    newcomer.conditions.delete("hangs");
  }),
);

test(
  "a cluster whose members all hang reports no quorum, and `recover` does not call it healthy",
  scenario(async ({ world, wait, fail }) => {
    for (const { conditions } of world.hosts) conditions.add("hangs");
    await wait(40);
    expect(world.service.report?.health?.hasQuorum).toBe(false);
    expect((await fail()).message).toContain("answers no reads");
    for (const { conditions } of world.hosts) conditions.delete("hangs");
  }),
);

test(
  "a stuck leader hands over and leaves DNS, but is not replaced",
  scenario(async ({ world, m1, wait, getLeader }, first) => {
    world.addHost().powerOn();
    m1.conditions.add("onlyVotes");
    await wait(25);
    expect(getLeader().host).not.toBe(m1);
    const reported = world.service.report?.health?.members.find(({ id }) => id === m1.member?.id);
    expect(reported).toMatchObject({ state: "unreachable", condition: "stuck" });
    await wait(60);
    expect(first.committed.removedIds).toEqual([]);
    expect(world.states.counts["stuck leader handed over"]).toBe(1);
    m1.conditions.delete("onlyVotes");
  }),
);

test(
  "an agent whose disk hangs stores another member's backup only afterwards, because the write would block it",
  scenario(
    async ({ m1, wait }) => {
      const before = m1.volume.state;
      m1.conditions.add("onlyVotes");
      await wait(120);
      expect((await m1.agent?.api.status())?.backup).not.toEqual(before.backup?.status);
      expect(m1.volume.state).toBe(before);
      m1.conditions.delete("onlyVotes");
      await wait(1);
      expect(m1.volume.state.backup).not.toEqual(before.backup);
    },
    { backupIntervalMs: 20_000 },
  ),
);

test(
  "a stuck leader keeps leading while the quorum depends on its vote",
  scenario(async ({ m1, m3, wait, getLeader }) => {
    m3.powerOff();
    m1.conditions.add("onlyVotes");
    await wait(60);
    expect(getLeader().host).toBe(m1);
    m3.powerOn();
    await wait(20);
    expect(getLeader().host).not.toBe(m1);
    m1.conditions.delete("onlyVotes");
  }),
);

test(
  "the leadership comes to rest if the load stalls whichever member leads",
  scenario(async ({ world, wait }) => {
    for (const { conditions } of world.hosts) conditions.add("overloaded");
    await wait(500);
    expect(world.states.counts["stuck leader handed over"]).toBeGreaterThan(0);
    expect(world.states.counts["stuck leader handed over"]).toBeLessThanOrEqual(3);
    for (const { conditions } of world.hosts) conditions.delete("overloaded");
  }),
);
