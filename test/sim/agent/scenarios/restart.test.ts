import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import type { Host } from "#test/sim/agent/host.ts";
import { Operator } from "#test/sim/agent/operator.ts";
import { Process } from "#test/sim/agent/process.ts";
import { scenario } from "#test/sim/agent/script.ts";
import type { World } from "#test/sim/agent/world.ts";

const QUOTA = { "--quota-backend-bytes": "8000000000" };

/** Notes each start of a member from now on, and the longest time without a commit. */
function watch(world: World): { readonly started: string[]; pauseMs: number } {
  const seen = { started: [] as string[], pauseMs: 0 };
  const members = new Set(world.hosts.map(({ member }) => member));
  const look = (): void => {
    for (const { name, member } of world.hosts) {
      if (member !== undefined && !members.has(member)) seen.started.push(name);
      members.add(member);
    }
    seen.pauseMs = Math.max(seen.pauseMs, world.time.now - (world.clusters.at(-1)?.quorumAtMs ?? 0));
    world.time.after(100, look);
  };
  look();
  return seen;
}

function breakSettings(hosts: readonly Host[]): () => void {
  for (const { conditions } of hosts) conditions.add("crashLoop");
  return () => {
    for (const { conditions } of hosts) conditions.delete("crashLoop");
  };
}

test(
  "every machine restarts once, the spare too, and the leader last, without a pause in the writes",
  scenario(async ({ world, operator, m3, wait }) => {
    world.addHost().powerOn();
    await wait(10);
    for (const host of world.hosts) if (host !== m3) host.settings = QUOTA;
    const seen = watch(world);
    const { output, error } = await operator.restart();
    expect(error).toBeUndefined();
    expect(output.match(/^m\d(?= is back)/gm)).toEqual(["m2", "m3", "m4", "m1"]);
    expect(output).toContain("m4 is back; --quota-backend-bytes is now 8000000000");
    expect(output).toMatch(/Warning: the machines differ .*; m3 has the default/);
    expect(seen.started).toEqual(["m2", "m3", "m1"]);
    expect(seen.pauseMs).toBeLessThanOrEqual(1000);
  }),
);

test.for([
  ["is slow to come back", 0],
  ["is cut off for a while after its return", 15],
] as const)(
  "a machine that %s must be healthy for all of --min-ready before the next one stops",
  ([, seconds]) =>
    scenario(async ({ world, operator, m2, m3, wait }) => {
      const minReadyMs = 30_000;
      const [first, next] = [m2.member, m3.member];
      const restarting = operator.restart({ minReadyMs, timeoutMs: 120_000 });
      expect(await world.waitFor(() => m2.member !== first, 60_000)).toBe(true);
      await wait(seconds);
      const heal = world.network.block((from, to) => from === m2 || to === m2);
      await wait(12);
      heal();
      const healedAtMs = world.time.now;
      expect(await world.waitFor(() => m3.member !== next, 2 * minReadyMs)).toBe(true);
      expect(world.time.now - healedAtMs).toBeGreaterThanOrEqual(minReadyMs);
      expect((await restarting).error).toBeUndefined();
    })(),
);

test(
  "a revocation that has missed a machine fails the command, unless that was only meant for one machine",
  scenario(async ({ world, operator, m3 }) => {
    for (const host of world.hosts) if (host !== m3) host.settings = { "--revoked": "5a93" };
    expect(await operator.restart({ name: "m2" })).toEqual({
      output: expect.stringContaining("Warning: m1, m3 do not reject"),
      error: undefined,
    });
    expect((await operator.restart()).error?.problem).toMatch(/^m3 does not reject .*: 5a93$/);
  }),
);

test(
  "an agent that nothing would start again stays, and restarts only its member",
  scenario(
    async ({ world, operator }) => {
      const agents = world.hosts.map(({ agent }) => agent);
      const seen = watch(world);
      const { output, error } = await operator.restart();
      expect(error).toBeUndefined();
      expect(output).toContain("nothing would start the agent of m1, m2 and m3 again");
      expect(seen.started).toEqual(["m2", "m3", "m1"]);
      expect(world.hosts.every(({ agent }, at) => agent === agents[at])).toBe(true);
    },
    { hasOwnPorts: true },
  ),
);

test.for([
  ["all machines", false],
  ["its own machine", true],
] as const)("a command on each machine, for %s, restarts each machine once", ([, isNamed]) =>
  scenario(async ({ world }) => {
    const seen = watch(world);
    const results = await Promise.all(
      world.hosts.map(({ name }) => new Operator(world, `on ${name}`).restart(isNamed ? { name } : {})),
    );
    expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
    expect(seen.started.toSorted()).toEqual(["m1", "m2", "m3"]);
    expect(seen.pauseMs).toBeLessThanOrEqual(1000);
  })(),
);

test.for([
  ["all machines", false],
  ["its own machine", true],
] as const)(
  "a broken setting stops the commands for %s after one machine, which goes first next time",
  ([, isNamed]) =>
    scenario(async ({ world, operator }) => {
      const repair = breakSettings(world.hosts);
      const seen = watch(world);
      const results = await Promise.all(
        world.hosts.map(({ name }) => new Operator(world, `on ${name}`).restart(isNamed ? { name } : {})),
      );
      const [failed, ...others] = world.hosts.filter(({ member }) => member === undefined);
      expect(others).toEqual([]);
      for (const { error } of results)
        expect(error?.problem).toBe(`${failed?.name} has failed: cannot open the log`);
      repair();
      expect((await operator.restart()).error).toBeUndefined();
      expect(seen.started[0]).toBe(failed?.name);
      expect(seen.pauseMs).toBeLessThanOrEqual(1000);
    })(),
);

test(
  "an interrupted command leaves no order behind, and can be repeated",
  scenario(async ({ world, operator, m2, wait }) => {
    const seen = watch(world);
    const interrupted = operator.restart();
    await world.waitFor(() => m2.member === undefined, 10_000);
    operator.interrupt();
    await interrupted;
    // The second command begins while m2 is still away.
    await world.waitFor(() => world.host("m2").agent === undefined, 5000);
    expect((await operator.restart()).error).toBeUndefined();
    await wait(60);
    expect(seen.started).toEqual(["m2", "m2", "m3", "m1"]);
  }),
);

test(
  "a command for one machine waits for another machine that is just restarting",
  scenario(async ({ world, operator, m2 }) => {
    const first = new Operator(world, "on m2").restart({ name: "m2" });
    await world.waitFor(() => m2.agent === undefined, 10_000);
    expect((await operator.restart({ name: "m3" })).error).toBeUndefined();
    expect((await first).error).toBeUndefined();
  }),
);

test(
  "machines take turns without the lock while the database is full",
  scenario(
    async ({ world, m2, wait }, cluster) => {
      // Without room for a copy, the agents cannot cure the alarm.
      m2.conditions.add("littleSpace");
      cluster.burstBytes = 100_000;
      await wait(40);
      const seen = watch(world);
      const results = await Promise.all(
        world.hosts.map(({ name }) => new Operator(world, `on ${name}`).restart({ name })),
      );
      expect(results.flatMap(({ error }) => error ?? [])).toEqual([]);
      expect(cluster.isFull).toBe(true);
      expect(seen.started.toSorted()).toEqual(["m1", "m2", "m3"]);
      expect(seen.pauseMs).toBeLessThanOrEqual(1000);
      m2.conditions.clear();
    },
    { quotaBytes: 100_000 },
  ),
);

test(
  "a cluster whose members all fail comes back without --force",
  scenario(async ({ world, operator, wait }) => {
    const repair = breakSettings(world.hosts);
    for (const { member } of world.hosts) member?.exit(2);
    await wait(31);
    repair();
    expect((await operator.restart()).error).toBeUndefined();
    expect(world.leaders).toHaveLength(1);
  }),
);

test(
  "a member that hangs in its shutdown is killed",
  scenario(async ({ world, operator, m2, wait }) => {
    m2.conditions.add("hangs");
    void world.waitFor(() => m2.member === undefined, 40_000).then(() => m2.conditions.clear());
    await wait(5);
    const { findings } = await operator.status();
    expect(findings[0]?.advice).toContain("`quorate restart --name m2`");
    expect((await operator.restart({ name: "m2" })).error).toBeUndefined();
  }),
);

test(
  "no member stops for an etcd that must not run in the cluster",
  scenario(async ({ world, operator }) => {
    for (const host of world.hosts) host.version = "3.7.1";
    const seen = watch(world);
    expect((await operator.restart({ force: true })).error?.problem).toMatch(/^m2 cannot restart: .*too new/);
    expect(seen.started).toEqual([]);
    for (const host of world.hosts) host.version = "3.5.30";
  }),
);

test(
  "with a dead member, only --force restarts the others",
  scenario(async ({ operator, m3, lose }) => {
    await lose(m3);
    expect((await operator.restart()).error?.message).toMatch(/no answer from m3.*--force/);
    const { output, error } = await operator.restart({ force: true });
    expect(error).toBeUndefined();
    expect(output).toContain("Done: restarted m1 and m2.");
  }),
);

test(
  "a member does not leave while another one restarts",
  scenario(async ({ world, operator }) => {
    const seen = watch(world);
    const [restarted] = await Promise.all([
      operator.restart({ name: "m2" }),
      new Operator(world, "bob").leave("m3"),
    ]);
    expect(restarted.error?.problem ?? "").toMatch(/^$|2 of its 3 voters/);
    expect(seen.pauseMs).toBeLessThanOrEqual(1000);
  }),
);

test(
  "during a replacement, the advice is to wait, and not to force the restart",
  scenario(
    async ({ world, m3, lose, wait, operator, becomeHealthy }) => {
      await lose(m3);
      world.addHost().powerOn();
      await wait(10);
      expect((await operator.restart()).error?.advice).toMatch(/^wait until .* has become a voter/);
      await becomeHealthy();
      expect((await operator.restart()).error).toBeUndefined();
    },
    { replaceAfterMs: 120_000 },
  ),
);

test(
  "a learner does not restart while another machine holds the lock, because that machine may be promoting it",
  scenario(async ({ world, m1, m3, lose, wait }, cluster) => {
    await lose(m3);
    const host = world.addHost().powerOn();
    while (host.member === undefined) await wait(0.01);
    cluster.lock = { holder: new Process(world, m1) };
    await wait(3);
    const { api } = must(host.agent, () => "the learner has no agent");
    const { run } = await api.status();
    expect((await api.restart({ run, force: false })).waitingFor).toMatch(/changing the members/);
    cluster.lock = undefined;
  }),
);
