/** Scenarios in which something happens just after an agent has made its decision. */
import { expect, test } from "vitest";
import { must } from "#lib/assert.ts";
import { checkHealing } from "#test/sim/agent/checkers/cluster-heals.ts";
import { changeMember } from "#test/sim/agent/etcd/log.ts";
import { foundingScenario, scenario } from "#test/sim/agent/script.ts";

test(
  "a machine that has left offers its data if the recovered cluster is lost before it serves",
  scenario(
    async ({ m1, m2, m3, operator, wait, lose, fail, succeed }) => {
      await operator.leave("m2");
      await wait(10);
      await lose(m3);
      await wait(20);
      m1.conditions.add("crashLoop");
      await fail({ gone: ["m3"] });
      await lose(m1);
      await wait(20);
      expect(await succeed({ gone: ["m1"], machines: [m2] })).toContain("m2 will start a new cluster");
    },
    { backups: "none" },
  ),
);

test(
  "an emptied machine joins although its copy of a disk has left its name on the original member",
  scenario(async ({ world, m2, m3, getLeader, lose }) => {
    await lose(m3);
    const leader = getLeader();
    leader.data.cluster.hasRunCopy = true;
    leader.propose(changeMember(leader.data.last, m2.member?.id ?? "", { name: "m4" }));
    await expect(checkHealing(world)).resolves.toBeUndefined();
  }),
);

test(
  "a chosen machine that stops at its commit, and is declared gone, joins the next cluster when it returns",
  scenario(async ({ world, m1, getLeader, moveAll, wait, fail, succeed }) => {
    await moveAll();
    m1.onStateWritten = ({ founding }) => {
      if (founding === "install") m1.powerOff();
    };
    await fail();
    m1.onStateWritten = undefined;
    await succeed({ gone: ["m1"] });
    const nextId = getLeader().data.cluster.id;
    const heal = world.network.partition(m1);
    m1.powerOn();
    await wait(10);
    heal();
    await wait(120);
    expect(m1.member?.data.cluster.id).toBe(nextId);
  }),
);

test(
  "the last machine stays within a recovery's reach although its own log says that it was removed",
  scenario(
    async ({ m1, m2, m3, getLeader, lose, wait, succeed }) => {
      const leader = getLeader();
      const { id, data } = must(m3.member, () => "m3 does not run");
      const members = leader.data.last.members.filter((member) => member.id !== id);
      leader.propose({ members, removedIds: [id] });
      data.applied = data.last;
      await lose(m1, m2);
      await wait(30);
      const output = await succeed({ gone: ["m1", "m2"], from: "m3", beforeYes: () => wait(30) });
      expect(output).toContain("m3 will start a new cluster");
    },
    { backups: "none" },
  ),
);

test(
  "a founder that moves before it has heard from the leader keeps its slot",
  foundingScenario(async ({ world, m3, becomeHealthy }) => {
    m3.conditions.add("lagging");
    await world.waitFor(() => m3.member !== undefined && world.leaders.length > 0, 60_000);
    const { id } = must(m3.member, () => "m3 does not run");
    m3.moveTo().powerOn();
    const hasMoved = (): boolean =>
      world.leaders.some(({ data }) =>
        data.applied.members.some(({ peerUrls }) => peerUrls.includes(m3.url)),
      );
    expect(await world.waitFor(hasMoved, 60_000)).toBe(true);
    m3.conditions.clear();
    await becomeHealthy();
    expect(m3.member?.id).toBe(id);
  }),
);
