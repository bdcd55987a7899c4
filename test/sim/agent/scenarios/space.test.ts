import { expect, test } from "vitest";
import { parseMaintenanceWindow } from "#agent/rules/space.ts";
import { must } from "#lib/assert.ts";
import { listVoters } from "#test/sim/agent/etcd/log.ts";
import { rotateAddresses } from "#test/sim/agent/faults.ts";
import { scenario } from "#test/sim/agent/script.ts";

const QUOTA = { quotaBytes: 100_000 };

test(
  "steady writes never fill the database, although they exceed the quota many times",
  scenario(async ({ world, wait }, cluster) => {
    await wait(200);
    expect(cluster.committed.writtenBytes).toBeGreaterThan(4 * QUOTA.quotaBytes);
    expect(world.states.counts["database full"]).toBe(0);
  }, QUOTA),
);

/** The simulated clock starts at midnight. */
const maintenanceWindow = parseMaintenanceWindow("00:05-01:00");

test(
  "a routine defragmentation waits for the maintenance window",
  scenario(
    async ({ world, wait }) => {
      for (const { volume } of world.hosts) if (volume.data !== undefined) volume.data.dbBytes = 5_000_000;
      await wait(200);
      expect(world.states.counts.defragmented).toBe(0);
      await wait(200);
      expect(world.states.counts.defragmented).toBe(3);
    },
    { quotaBytes: 10_000_000, maintenanceWindow },
  ),
);

test(
  "a database near its quota does not wait for the maintenance window",
  scenario(
    async ({ world, wait }) => {
      for (const { volume } of world.hosts) if (volume.data !== undefined) volume.data.dbBytes = 85_000;
      await wait(90);
      expect(world.states.counts.defragmented).toBe(3);
      expect(world.states.counts["database full"]).toBe(0);
    },
    { ...QUOTA, maintenanceWindow },
  ),
);

test(
  "no member is defragmented while one is down, and all are once it is back",
  scenario(async ({ world, m3, wait }, cluster) => {
    m3.powerOff();
    await wait(5);
    for (const { volume } of world.hosts) if (volume.data !== undefined) volume.data.dbBytes = 85_000;
    await wait(60);
    expect(world.states.counts.defragmented).toBe(0);
    m3.powerOn();
    await wait(90);
    for (const { volume } of world.hosts) expect(volume.data?.dbBytes).toBeLessThan(85_000);
    expect(world.states.counts["database full"]).toBe(0);
    expect(cluster.isFull).toBe(false);
  }, QUOTA),
);

test(
  "a member whose disk hangs during a defragmentation ends up stuck, and no longer holds back the others",
  scenario(async ({ world, operator, wait, becomeHealthy }, cluster) => {
    cluster.burstBytes = QUOTA.quotaBytes;
    const findPaused = () => world.hosts.find(({ member }) => member?.isDefragmenting);
    await world.waitFor(() => findPaused() !== undefined, 60_000);
    const host = must(findPaused(), () => "no member is being defragmented");
    host.conditions.add("hangs");
    await wait(200);
    expect((await operator.status()).rows.find(({ name }) => name === host.name)?.health).toBe("stuck");
    host.conditions.clear();
    host.powerOff().powerOn();
    expect(await becomeHealthy()).toBe(cluster);
  }, QUOTA),
);

// The agent waits five seconds for the silent machine, so at least one of these moments falls into that wait.
test.for([3, 7, 11])(
  "a member that exits while its agent asks the others does not hold them back (after %i s)",
  (seconds) =>
    scenario(async ({ m1, m2, m3, wait, becomeHealthy }, cluster) => {
      m3.powerOff();
      for (const { volume } of [m1, m2]) if (volume.data !== undefined) volume.data.dbBytes = 101_000;
      await wait(seconds);
      // A later defragmentation of this member would hide the fault.
      must(m2.volume.data, () => "m2 has no data").dbBytes = 20_000;
      m2.member?.exit(2);
      m3.powerOn();
      expect(await becomeHealthy()).toBe(cluster);
    }, QUOTA)(),
);

test(
  "a full database does not keep a dead member from being replaced",
  scenario(async ({ world, m3, lose, wait, becomeHealthy }, cluster) => {
    await lose(m3);
    cluster.burstBytes = QUOTA.quotaBytes;
    await wait(3);
    expect(cluster.isFull).toBe(true);
    expect(await becomeHealthy()).toBe(cluster);
    expect(world.states.counts["defragmented while full"]).toBeGreaterThanOrEqual(2);
  }, QUOTA),
);

test.for(["leader", "follower"])(
  "a full database gets room although the %s has swapped addresses with a learner",
  (role) =>
    scenario(
      async ({ world, operator, wait, becomeHealthy }, cluster) => {
        await operator.leave("m3");
        const newcomer = world.addHost().powerOn();
        newcomer.conditions.add("lagging");
        expect(await world.waitFor(() => newcomer.member !== undefined, 60_000)).toBe(true);
        await wait(2);
        cluster.burstBytes = QUOTA.quotaBytes;
        expect(await world.waitFor(() => cluster.isFull, 60_000)).toBe(true);
        const voter = world.hosts.find(
          ({ member }) => member?.serves && member.isLeader === (role === "leader"),
        );
        rotateAddresses([newcomer, must(voter, () => `no ${role}`)]);
        newcomer.conditions.clear();
        expect(await becomeHealthy()).toBe(cluster);
      },
      { ...QUOTA, isSpare: false, rejoin: false },
    )(),
);

test(
  "a learner that outgrows the quota as it replays the log raises no alarm, and is defragmented before it gets its quota",
  scenario(async ({ world, m3, lose, wait, becomeHealthy }, cluster) => {
    await wait(60);
    await lose(m3);
    expect(world.states.counts["database full"]).toBe(0);
    expect(await becomeHealthy()).toBe(cluster);
    const newcomer = world.hosts.at(-1);
    expect(await world.waitFor(() => newcomer?.member?.quotaBytes !== undefined, 60_000)).toBe(true);
    await wait(10);
    expect(world.states.counts).toMatchObject({ "database full": 0, "learner removed": 0 });
  }, QUOTA),
);

test(
  "a learner that fits gets its quota before its vote, so that no voter has to restart",
  scenario(
    async ({ world, m3, lose }, cluster) => {
      await lose(m3);
      const host = world.addHost().powerOn();
      const votes = (): boolean =>
        cluster.committed.members.some(
          ({ id, isLearner }) => id === host.volume.data?.memberId && !isLearner,
        );
      expect(await world.waitFor(votes, 60_000)).toBe(true);
      expect(host.member?.quotaBytes).toBe(1_000_000);
    },
    { quotaBytes: 1_000_000 },
  ),
);

test(
  "a member without room for a copy says so, and the alarm stays until it has room",
  scenario(async ({ m2, wait }, cluster) => {
    m2.conditions.add("littleSpace");
    cluster.burstBytes = QUOTA.quotaBytes;
    await wait(90);
    expect(cluster.isFull).toBe(true);
    expect((await m2.agent?.api.status())?.faults).toMatchObject([{ kind: "space", code: "disk_full" }]);
    m2.conditions.clear();
  }, QUOTA),
);

test(
  "a newcomer that cannot be defragmented keeps running without its quota, also after a reboot",
  scenario(async ({ world, m3, lose, wait }, cluster) => {
    await wait(60);
    await lose(m3);
    const host = world.addHost().powerOn();
    host.conditions.add("littleSpace");
    await wait(40);
    host.powerOff().powerOn();
    await wait(20);
    expect(listVoters(cluster.committed)).toHaveLength(3);
    expect(await host.agent?.api.status()).toMatchObject({
      member: { isQuotaLifted: true, ...QUOTA },
      faults: [{ kind: "space", code: "disk_full" }],
    });
    expect(world.states.counts["database full"]).toBe(0);
    host.conditions.clear();
  }, QUOTA),
);

test(
  "a newcomer gets its quota and its vote without waiting for etcd to publish it a second time",
  scenario(
    async ({ world, m3, lose, wait }, cluster) => {
      await lose(m3);
      const host = world.addHost().powerOn();
      host.conditions.add("missesPublish");
      while (host.member === undefined) await wait(0.1);
      await wait(4);
      expect(listVoters(cluster.committed).map(({ name }) => name)).toContain(host.name);
      expect(host.member).toMatchObject({ quotaBytes: 10_000_000 });
    },
    { quotaBytes: 10_000_000 },
  ),
);

test(
  "a newcomer whose file is too large does not get its quota while it waits to be published",
  scenario(async ({ world, m3, lose, wait }) => {
    await wait(60);
    await lose(m3);
    const host = world.addHost().powerOn();
    host.conditions.add("missesPublish");
    while (host.member === undefined) await wait(0.1);
    await wait(4);
    expect(host.member?.data.dbBytes).toBeGreaterThan(QUOTA.quotaBytes);
    expect(host.member).toMatchObject({ quotaBytes: undefined });
    // After a reboot, it lists its client URLs before it has caught up.
    host.powerOff().powerOn();
    await wait(4);
    expect(host.member).toMatchObject({ quotaBytes: undefined });
    host.conditions.clear();
  }, QUOTA),
);

test(
  "a newcomer whose start was slow does not get its quota before it serves, because it may be far behind",
  scenario(
    async ({ world, m3, lose, wait }) => {
      await lose(m3);
      const host = world.addHost().powerOn();
      host.conditions.add("missesPublish").add("needsSnapshot");
      while (host.member === undefined) await wait(0.1);
      await wait(8);
      host.conditions.delete("needsSnapshot");
      await wait(4);
      expect(host.member).toMatchObject({ isReady: true, quotaBytes: undefined });
      host.conditions.clear();
    },
    { quotaBytes: 10_000_000 },
  ),
);

test(
  "a cluster that turns out to be corrupt during the compaction keeps its NOSPACE alarm",
  scenario(async ({ world, getLeader, wait }, cluster) => {
    await wait(20);
    const { id } = getLeader();
    const { compacted } = world.states.counts;
    // A round in which there is nothing to compact yet disarms the alarm, so keep raising it.
    while (world.states.counts.compacted === compacted) {
      cluster.alarms = [{ member: id, type: "NOSPACE" }];
      await wait(0.001);
    }
    cluster.alarms = [...cluster.alarms, { member: id, type: "CORRUPT" }];
    await wait(30);
    expect(cluster.isFull).toBe(true);
    cluster.alarms = [];
  }, QUOTA),
);

test(
  "the agents leave a corrupt cluster alone",
  scenario(async ({ world, getLeader, wait }, cluster) => {
    const alarms = ["CORRUPT", "NOSPACE"].map((type) => ({ member: getLeader().id, type }));
    cluster.alarms = alarms;
    await wait(60);
    expect(cluster.alarms).toEqual(alarms);
    expect(world.states.counts.compacted).toBe(0);
    cluster.alarms = [];
  }, QUOTA),
);
