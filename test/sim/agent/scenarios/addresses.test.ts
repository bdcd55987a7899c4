/** Machines that get each other's addresses, and founders with addresses that the others cannot reach. No operator helps. */
import { expect, test } from "vitest";
import { isParked } from "#agent/rules/membership/decide-move.ts";
import { must } from "#lib/assert.ts";
import { rotateAddresses, usePrivateAddress } from "#test/sim/agent/faults.ts";
import { foundingScenario, scenario } from "#test/sim/agent/script.ts";
import type { World } from "#test/sim/agent/world.ts";

const listIds = ({ hosts }: World) => hosts.map(({ member }) => member?.id);

test.for([
  [2, 3],
  [3, 5],
  [2, 2],
  [3, 3],
] as const)("%i of %i members that get each other's addresses repair the member list", ([moved, size]) =>
  scenario(
    async ({ world, becomeHealthy }, first) => {
      const ids = listIds(world);
      rotateAddresses(world.hosts.slice(0, moved));
      expect(await becomeHealthy()).toBe(first);
      expect(listIds(world)).toEqual(ids);
    },
    { size },
  )(),
);

test(
  "two members that have swapped addresses form a quorum while the third is lost",
  scenario(async ({ m1, m2, m3, lose, becomeHealthy }, first) => {
    await lose(m1);
    rotateAddresses([m2, m3]);
    expect(await becomeHealthy()).toBe(first);
  }),
);

test(
  "a member that gets a dead member's address takes it, and the dead member is replaced",
  scenario(async ({ world, m2, m3, lose, becomeHealthy }, first) => {
    const { address } = m2;
    await lose(m3);
    m2.moveTo(m3.address).powerOn();
    world.addHost().moveTo(address).powerOn();
    expect(await becomeHealthy()).toBe(first);
  }),
);

test.for(["leader", "follower"])("a learner that swaps addresses with the %s joins again", (role) =>
  scenario(
    async ({ world, operator, wait, becomeHealthy }, first) => {
      await operator.leave("m3");
      const newcomer = world.addHost().powerOn();
      newcomer.conditions.add("lagging");
      expect(await world.waitFor(() => newcomer.member !== undefined, 60_000)).toBe(true);
      await wait(2);
      const voter = world.hosts.find(
        ({ member }) => member?.serves && member.isLeader === (role === "leader"),
      );
      rotateAddresses([newcomer, must(voter, () => `no ${role}`)]);
      newcomer.conditions.clear();
      expect(await becomeHealthy()).toBe(first);
    },
    { isSpare: false, rejoin: false },
  )(),
);

test.for([2, 3])("a repair of %i rotated addresses goes on after a power cut at each step", (size) =>
  scenario(
    async ({ world, becomeHealthy }, first) => {
      const format = (): string => first.committed.members.map(({ peerUrls }) => peerUrls).join();
      const isRepaired = (): boolean =>
        first.committed.members.every(({ id, peerUrls }) =>
          world.hosts.some(({ url, volume }) => volume.data?.memberId === id && url === peerUrls[0]),
        );
      let hasCutWhileParked = false;
      rotateAddresses(world.hosts);
      for (let before = format(); !isRepaired(); before = format()) {
        for (const untilMs = world.time.now + 120_000; format() === before; await world.time.sleep(5))
          if (world.time.now > untilMs) throw new Error(`the repair stops at ${before}`);
        hasCutWhileParked ||= first.committed.members.some(isParked);
        for (const host of world.hosts) host.powerOff().powerOn();
      }
      expect(hasCutWhileParked).toBe(true);
      expect(await becomeHealthy()).toBe(first);
    },
    { size },
  )(),
);

test.for([2, 3])(
  "%i founders that cannot reach each other wait until their addresses are corrected",
  (size) =>
    foundingScenario(
      async ({ world, wait, becomeHealthy }) => {
        const corrections = world.hosts.map((host) => usePrivateAddress(host));
        await wait(60);
        expect(world.clusters).toEqual([]);
        for (const correct of corrections) {
          correct();
          await wait(40);
        }
        await becomeHealthy();
        expect(world.clusters).toHaveLength(1);
      },
      { size, foundingWindowMs: 600_000 },
    )(),
);

test(
  "a single founder starts with any address, and follows a corrected one",
  foundingScenario(
    async ({ world, m1, wait, becomeHealthy }) => {
      const correct = usePrivateAddress(m1);
      await wait(10);
      const [first] = world.clusters;
      correct();
      expect(await becomeHealthy()).toBe(first);
    },
    { size: 1 },
  ),
);
