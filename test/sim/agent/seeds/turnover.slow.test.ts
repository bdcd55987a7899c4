import { describe, expect, test, vi } from "vitest";
import type { Cluster } from "#test/sim/agent/etcd/cluster.ts";
import { listVoters } from "#test/sim/agent/etcd/log.ts";
import { Operator } from "#test/sim/agent/operator.ts";
import { Process } from "#test/sim/agent/process.ts";
import { foundingScenario, scenario } from "#test/sim/agent/script.ts";
import type { World } from "#test/sim/agent/world.ts";

describe("quorate leave", () => {
  test(
    "waits while an earlier slot is vacant, and continues once it is filled",
    scenario(async ({ world, operator, wait }, first) => {
      expect(await operator.leave("m3")).toBeUndefined();
      expect(await operator.leave("m1")).toMatchObject({ code: "timeout" });
      expect(listVoters(first.committed)).toHaveLength(2);
      const leaving = operator.leave("m1");
      await wait(11);
      world.addHost().powerOn();
      expect(await leaving).toBeUndefined();
      expect(world.states.counts).toHaveProperty("leader moved");
    }),
  );

  test(
    "removes only one of two members that leave at the same time",
    scenario(async ({ world }, first) => {
      const errors = await Promise.all(["m2", "m3"].map((name) => new Operator(world, name).leave(name)));
      expect(errors.filter((error) => error === undefined)).toHaveLength(1);
      expect(listVoters(first.committed)).toHaveLength(2);
    }),
  );

  test(
    "removes dead members although slots are vacant, and a live one only if it is forced",
    scenario(
      async ({ world, operator, m2, m3, lose }) => {
        await lose(m2, m3);
        expect(await operator.leave("m4")).toMatchObject({ code: "timeout" });
        expect(await operator.leave("m2")).toBeUndefined();
        expect(await operator.leave("m3")).toBeUndefined();
        expect(await operator.leave("m4")).toMatchObject({ code: "timeout" });
        expect(await operator.leave("m4", { force: true })).toBeUndefined();
        expect(world.leaders).toHaveLength(1);
      },
      { size: 5 },
    ),
  );

  test(
    "does not treat a member as dead if only the operator cannot reach it",
    scenario(async ({ world, operator, m2 }) => {
      await operator.leave("m3");
      world.network.block((from, to) => from === operator && to === m2);
      expect(await operator.leave("m2")).toMatchObject({ code: "timeout" });
    }),
  );

  test(
    "knows the size without the service",
    scenario(async ({ world, operator, m1 }) => {
      world.service.isDown = true;
      expect(await operator.leave("m3", { machine: m1 })).toBeUndefined();
      expect(await operator.leave("m2", { machine: m1 })).toMatchObject({ code: "timeout" });
      world.service.isDown = false;
    }),
  );

  test(
    "can be repeated by name and by ID, but rejects a mistyped name",
    scenario(async ({ operator, m3 }) => {
      const id = m3.member?.id ?? "";
      for (const name of ["m3", "m3", id]) expect(await operator.leave(name)).toBeUndefined();
      expect(await operator.leave("n3")).toMatchObject({ code: "member_unknown" });
    }),
  );
});

describe("a machine with another version of etcd", () => {
  test.for(["3.4.23", "3.7.1"])("removes no dead member with %s, and joins once it is corrected", (version) =>
    scenario(async ({ world, m3, lose, wait }, first) => {
      await lose(m3);
      const { members } = first.committed;
      const host = Object.assign(world.addHost(), { version }).powerOn();
      await wait(60);
      expect(host.rejection).toBe("incompatible");
      expect(first.committed.members).toEqual(members);
      host.version = "3.6.14";
    })(),
  );

  test(
    "is rejected as a spare, also if the cluster is upgraded while it waits",
    scenario(async ({ world, m1, m2, m3, wait }) => {
      const spare = world.addHost().powerOn();
      for (const host of [m1, m2, m3]) {
        await wait(15);
        expect(spare.rejection).toBeUndefined();
        Object.assign(host.powerOff(), { version: "3.6.14" }).powerOn();
      }
      await wait(20);
      expect(spare.rejection).toBe("incompatible");
    }),
  );

  test(
    "is rejected if its etcd has been replaced while it waited",
    scenario(async ({ world, m3, lose, wait }) => {
      const spare = world.addHost().powerOn();
      await wait(60);
      spare.version = "3.7.1";
      await lose(m3);
      await wait(30);
      expect(spare.rejection).toBe("incompatible");
      spare.destroy();
    }),
  );

  test(
    "says so after a recovery, and stays for the next one",
    scenario(async ({ m3, wait, moveAll, succeed }) => {
      await moveAll();
      m3.powerOff().version = "3.7.1";
      await succeed({ from: "m1" });
      m3.powerOn();
      await wait(40);
      expect((await m3.agent?.api.status())?.activity.reason).toContain("too new");
      m3.version = "3.5.30";
    }),
  );

  test(
    "takes no founder's slot",
    foundingScenario(async ({ world, m3, wait }) => {
      m3.powerOff().version = "3.7.1";
      await wait(5);
      m3.powerOn();
      await wait(10);
      expect(m3.rejection).toBe("incompatible");
      expect(world.clusters).toEqual([]);
      m3.version = "3.5.30";
    }),
  );
});

describe("a learner", () => {
  const settings = { rejoin: false, replaceAfterMs: 60_000 };
  const listLearners = ({ committed }: Cluster) => committed.members.filter(({ isLearner }) => isLearner);
  const awaitLearner = async (world: World, cluster: Cluster): Promise<string | undefined> => {
    expect(await world.waitFor(() => listLearners(cluster).length > 0, 120_000)).toBe(true);
    return listLearners(cluster)[0]?.id;
  };

  test.for(["after its checks", "while no agent answers", "after the voters have reached it"])(
    "whose peer port is closed %s is removed without a vote, and joins by itself once the port is open",
    (when) =>
      scenario(async ({ world, operator, wait }, first) => {
        const { network } = world;
        await operator.leave("m3");
        if (when === "while no agent answers") network.block((_from, _to, port) => port === "agent");
        const host = world.addHost().powerOn();
        host.conditions.add("lagging");
        const isLate = when === "after the voters have reached it";
        if (isLate) await wait(15);
        const open = network.closePeerPortOnceAdded(host);
        host.conditions.clear();
        const id = await awaitLearner(world, first);
        await wait(40);
        expect(listLearners(first)).toMatchObject([{ id }]);
        await wait(50);
        expect(first.committed.removedIds).toContain(id);
        await wait(300);
        expect(listVoters(first.committed)).toHaveLength(2);
        open();
      }, settings)(),
  );

  test.for(["crashesLater", "crashLoop", "needsSnapshot"] as const)(
    "that is stuck (%s) gives way to a good machine, and so does a second one",
    (condition) =>
      scenario(async ({ world, operator, wait }, first) => {
        await operator.leave("m3");
        for (const host of [world.addHost(), world.addHost()]) {
          host.powerOn().conditions.add(condition);
          if (condition === "needsSnapshot") world.network.closePeerPortOnceAdded(host);
        }
        await wait(200);
        const good = world.addHost().powerOn();
        await wait(180);
        expect(listVoters(first.committed).map(({ name }) => name)).toContain(good.name);
      }, settings)(),
  );

  test.for([false, true])(
    "that slowly receives a snapshot keeps its slot (closed agent's port: %s)",
    (isClosed) =>
      scenario(async ({ world, operator, wait }, first) => {
        await operator.leave("m3");
        const host = world.addHost().powerOn();
        host.conditions.add("needsSnapshot");
        world.network.block((_from, to, port) => isClosed && to === host && port === "agent");
        const id = await awaitLearner(world, first);
        world.addHost().powerOn();
        await wait(300);
        host.conditions.clear();
        await wait(20);
        expect(listVoters(first.committed).map((voter) => voter.id)).toContain(id);
      }, settings)(),
  );

  test(
    "that has its log, and crashes too often to count as silent, gives way to a good machine",
    scenario(async ({ world, operator, wait }, first) => {
      await operator.leave("m3");
      const host = world.addHost().powerOn();
      const open = world.network.closePeerPortOnceAdded(host);
      await awaitLearner(world, first);
      await wait(5);
      host.powerOff().conditions.add("crashesLater");
      host.powerOn();
      const good = world.addHost().powerOn();
      await wait(150);
      expect(listVoters(first.committed).map(({ name }) => name)).toContain(good.name);
      open();
    }, settings),
  );

  test(
    "that an operator has added is left alone",
    scenario(async ({ world, getLeader, wait }, first) => {
      const learner = {
        id: world.createId(),
        name: "",
        peerUrls: ["http://x:2380"],
        clientUrls: [],
        isLearner: true,
      };
      const { members } = first.committed;
      getLeader().propose({ members: [...members, learner] });
      await wait(200);
      expect(listLearners(first)).toEqual([learner]);
    }, settings),
  );
});

test(
  "leave keeps the copies although the service shows it a report from before the cluster has grown",
  scenario(async ({ world, operator, wait, becomeHealthy }) => {
    const { service } = world;
    const { report } = await service.connect(new Process(world, operator)).read();
    await operator.resize(5);
    await becomeHealthy();
    await wait(35);
    const connect = service.connect.bind(service);
    vi.spyOn(service, "connect").mockImplementation((process) => {
      const token = connect(process);
      const read = async () => ({ ...(await token.read()), report });
      return process.place === operator ? { ...token, read } : token;
    });
    expect(await operator.leave("m5")).toBeUndefined();
    expect(await operator.leave("m4")).toBeDefined();
  }),
);
