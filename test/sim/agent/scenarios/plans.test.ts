/** A plan only commits if the steps after its commit will work, on the chosen machine and on those that join it. */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import type { Host } from "#test/sim/agent/host.ts";
import { type Script, scenario } from "#test/sim/agent/script.ts";

const LATEST = { time: "latest" } as const;

function wasFrozen({ volume }: Host): boolean {
  return volume.state.attemptedGeneration > 0;
}

async function upgradeLeader({ m1, becomeHealthy, wait }: Script): Promise<void> {
  m1.version = "3.6.4";
  m1.powerOff().powerOn();
  await wait(10);
  await becomeHealthy();
  m1.member?.campaign(true);
  await wait(5);
}

test(
  "the plan is confirmed against the logs as they are after the freeze",
  scenario(
    async ({ world, m2, lose, wait, onFreeze, fail, succeed }) => {
      await lose(...world.hosts.slice(2));
      await wait(20);
      const gone = ["m3", "m4", "m5"];
      const data = must(m2.volume.data, () => "m2 has no data");
      // An entry arrives between the chosen machine's first survey and the moment when this member stops.
      onFreeze(m2, () => (data.last = { ...data.last, previous: data.last, index: data.last.index + 1 }));
      const { output, message } = await fail({ gone });
      expect(output).toContain("m1 will start a new cluster");
      expect(message).toContain("m2 has better data");
      await wait(10);
      expect(await succeed({ gone })).toContain("m2 will start a new cluster");
    },
    { size: 5 },
  ),
);

test.for([
  ["walIsMountPoint", "is a mount point"],
  ["littleSpace", "of free space"],
  ["proxied", "through the proxy"],
] as const)("a restore stops no member if one of the machines could not join: %s", ([condition, problem]) =>
  scenario(async ({ world, m1, fail, succeed }) => {
    m1.conditions.add(condition);
    expect((await fail(LATEST)).message).toMatch(new RegExp(`m1 could not join .*${problem}`));
    expect(world.hosts.filter(wasFrozen)).toEqual([]);
    m1.conditions.clear();
    await succeed(LATEST);
  })(),
);

test(
  "a restore stops no member if the only machine could not move its data",
  scenario(
    async ({ m1, fail }) => {
      m1.conditions.add("walIsMountPoint");
      expect((await fail(LATEST)).message).toMatch(/m1 could not start the new cluster: .* mount point/);
      expect(wasFrozen(m1)).toBe(false);
    },
    { size: 1 },
  ),
);

test(
  "a restore goes on without a machine that could not join, once its agent is stopped",
  scenario(async ({ m3, wait, fail, succeed }) => {
    m3.conditions.add("walIsMountPoint");
    expect((await fail(LATEST)).message).toContain("to go on without m3, stop `quorate join` there");
    m3.powerOff();
    await wait(3);
    expect(await succeed(LATEST)).toContain("has 2 of 3 members");
    m3.conditions.clear();
    m3.powerOn();
  }),
);

test(
  "a spare that could not join only causes a warning",
  scenario(async ({ world, wait, succeed }) => {
    const spare = world.addHost().powerOn();
    await wait(20);
    spare.conditions.add("walIsMountPoint");
    const output = await succeed(LATEST);
    expect(output).toContain("Warning: m4 cannot join the new cluster");
    expect(output).toContain("m2 and m3 can then join it");
  }),
);

test(
  "a restore does not commit if the program of a machine that must join no longer starts",
  scenario(async ({ m3, fail, becomeHealthy }, first) => {
    m3.conditions.add("brokenProgram");
    expect((await fail(LATEST)).message).toMatch(/no data was changed: m3 could not join .*cannot run etcd/);
    m3.conditions.clear();
    expect(await becomeHealthy()).toBe(first);
  }),
);

test(
  "a restore does not commit if the chosen machine cannot reach the peer port of one that must join",
  scenario(async ({ world, m1, m3, fail, becomeHealthy }, first) => {
    world.network.block((from, to, port) => from === m1 && to === m3 && port === "member");
    expect((await fail(LATEST)).message).toMatch(
      /no data was changed: .*m3 could not join .*m1 cannot reach/,
    );
    world.network.firewalls.clear();
    expect(await becomeHealthy()).toBe(first);
  }),
);

test(
  "in the middle of an upgrade, a machine with the older release starts the restored cluster",
  scenario(async (script) => {
    await upgradeLeader(script);
    expect(script.getLeader().host).toBe(script.m1);
    expect(await script.succeed(LATEST)).toMatch(/m[23] will start a new cluster.*has 3 of 3 members/s);
  }),
);

test(
  "a recovery from the only upgraded machine asks to upgrade the others first",
  scenario(async (script) => {
    const { m2, m3, moveAll, wait, fail, succeed } = script;
    await upgradeLeader(script);
    await moveAll();
    const { message } = await fail({ from: "m1" });
    expect(message).toMatch(/m2 could not join .*nor could m3.* too old .*install etcd 3\.6/);
    for (const host of [m2, m3]) {
      host.version = "3.6.4";
      host.powerOff().powerOn();
    }
    await wait(10);
    expect(await succeed({ from: "m1" })).toContain("has 3 of 3 members");
  }),
);

test(
  "a split ends first, if the other side could not run on its data with the version that it needs to join",
  scenario(async ({ world, operator, m1, m2, m3, lose, wait, fail, succeed }) => {
    await lose(m3);
    const heal = world.network.block((from, to) => [from, to].includes(m1) && [from, to].includes(m2));
    m1.version = "3.7.1";
    m1.powerOff().powerOn();
    await wait(10);
    for (const [own, other] of [
      [m1, m2],
      [m2, m1],
    ] as const) {
      const reconnect = world.network.partition(own, operator);
      await succeed({ machines: [own], gone: [other.name, "m3"] });
      reconnect();
    }
    heal();
    await wait(10);
    const machines = [m1, m2];
    expect((await fail({ machines })).message).toContain("the cluster has split");

    const recovery = operator.recover({ machines, from: "m1" });
    await wait(30);
    expect(world.leaders.map(({ host }) => host.name)).toEqual(["m1"]);
    expect(m2.advice).toContain("install etcd 3.7");
    for (const host of [m2, world.addHost()]) {
      host.version = "3.7.1";
      host.powerOff().powerOn();
    }
    const { output, error } = await recovery;
    expect(error).toBeUndefined();
    expect(output).toMatch(/Warning: m2 cannot join .* too old .* after the recovery, install etcd 3\.7/);
  }),
);

test(
  "a recovery from a machine whose etcd is too new for its data asks to repair that machine, and not the others",
  scenario(async ({ m1, moveAll, wait, fail, succeed }) => {
    m1.version = "3.7.1";
    await moveAll();
    expect((await fail({ from: "m1" })).message).toMatch(/too new for its data.*on m1, install etcd 3\.5/);
    m1.version = "3.5.30";
    m1.powerOff().powerOn();
    await wait(10);
    expect(await succeed({ from: "m1" })).toContain("has 3 of 3 members");
  }),
);

test(
  "new machines that have lost the token as well ask for the size instead of guessing it",
  scenario(async ({ world, m1, m2, m3, lose, wait, fail, succeed }) => {
    await lose(m1, m2, m3);
    world.service.reset();
    const machines = [world.addHost(), world.addHost(), world.addHost()].map((host) => host.powerOn());
    await wait(10);
    expect((await fail({ machines: machines.slice(0, 1) })).message).toContain("add --size");
    expect(await succeed({ machines: machines.slice(0, 1), size: 3 })).toContain(
      "a new cluster for 3 members",
    );
  }),
);

test(
  "the command keeps waiting while a learner receives a large database",
  scenario(async ({ world, m3, onFreeze, succeed }) => {
    onFreeze(m3, () => m3.conditions.add("needsSnapshot"));
    world.time.after(300_000, () => m3.conditions.clear());
    expect(await succeed(LATEST)).toContain("has 3 of 3 members");
  }),
);
