import { describe, expect, test } from "vitest";
import type { Host } from "#test/sim/agent/host.ts";
import { foundingScenario, scenario } from "#test/sim/agent/script.ts";
import type { World } from "#test/sim/agent/world.ts";

const STRONG = { peer: "derived", client: "derived" } as const;
const WEAK = { peer: "derived", client: "tls" } as const;

function restartWith(host: Host, protection: Host["protection"]): Host {
  host.protection = protection;
  return host.powerOff().powerOn();
}

async function readReason({ agent }: Host): Promise<string | undefined> {
  return (await agent?.api.status())?.activity.reason;
}

function listFounders({ clusters }: World): readonly string[] {
  return clusters.flatMap(({ first }) => first.members.flatMap(({ peerUrls }) => peerUrls)).toSorted();
}

describe("a newcomer", () => {
  test(
    "with less protection is rejected although the flag has let in another one, and no agent answers",
    scenario(async ({ world, m2, m3, lose, wait, becomeHealthy }, first) => {
      await lose(m3);
      restartWith(world.addHost(), { ...WEAK, allowsLess: true });
      await becomeHealthy();
      await lose(m2);
      const { members } = first.committed;
      const reopen = world.network.block((_from, _to, port) => port === "agent");
      const weak = restartWith(world.addHost(), WEAK);
      await wait(60);
      expect(weak.rejection).toBe("less_protection");
      expect(first.committed.members).toEqual(members);
      weak.destroy();
      reopen();
    }),
  );

  test(
    "that no peer reaches removes nobody, and joins once the firewall is open",
    scenario(async ({ world, m3, lose, wait }, first) => {
      await lose(m3);
      const { members } = first.committed;
      const host = world.addHost().powerOn();
      const reopen = world.network.block((_, to) => to === host);
      await wait(60);
      expect(await readReason(host)).toContain("m1 cannot reach http://m4:2380 (timed out)");
      expect(first.committed.members).toEqual(members);
      reopen();
    }),
  );

  test(
    "replaces a dead member although no agent can call it back",
    scenario(async ({ world, m3, lose, becomeHealthy }, first) => {
      await lose(m3);
      world.network.block((_from, _to, port) => port === "agent");
      expect(await becomeHealthy()).toBe(first);
    }),
  );
});

test(
  "a weaker member starts with its data, but does not join a recovered cluster until it is corrected",
  scenario(async ({ world, operator, m3, wait, moveAll, fail }) => {
    restartWith(m3, WEAK);
    await wait(10);
    expect(m3.member?.leader).toBeDefined();
    await moveAll();
    expect((await fail({ from: "m1" })).message).toMatch(/m3 could not join .*without client authentication/);
    m3.powerOff();
    await operator.recover({ from: "m1" });
    expect(world.clusters).toHaveLength(2);
    m3.powerOn();
    await wait(40);
    expect(await readReason(m3)).toContain("without client authentication");
    restartWith(m3, STRONG);
  }),
);

test(
  "a backup is not restored on a new machine that is weaker than the others",
  scenario(async ({ m1, m2, m3, wait, fail, succeed }) => {
    m1.protection = WEAK;
    for (const host of [m1, m2, m3]) host.wipe().powerOn();
    await wait(10);
    expect((await fail()).message).toContain("m1 serves clients with TLS without client authentication");
    restartWith(m1, STRONG);
    await wait(10);
    await succeed();
  }),
);

describe("a founder", () => {
  test(
    "keeps its slot at a new address",
    foundingScenario(async ({ world, m1, m2, m3, wait }) => {
      m3.powerOff();
      await wait(5);
      m1.moveTo().powerOn();
      await wait(5);
      m3.powerOn();
      await wait(5);
      expect(listFounders(world)).toEqual([m1.url, m2.url, m3.url]);
    }),
  );

  test(
    "and a copy of its disk each end up with a slot",
    foundingScenario(async ({ world, m1, m2, m3, wait }) => {
      m2.powerOff();
      m3.powerOff();
      await wait(5);
      m2.volume = m1.volume.copy();
      m2.volume.nonce = m1.volume.nonce;
      m2.powerOn();
      await wait(5);
      m3.powerOn();
      await wait(5);
      expect(listFounders(world)).toEqual([m1.url, m2.url, m3.url]);
    }),
  );

  test(
    "that the others cannot reach leaves its slot to another machine",
    foundingScenario(async ({ world, m1, m2, m3, wait }) => {
      m3.powerOff();
      await wait(5);
      world.network.block((_, to) => to === m3);
      m3.powerOn();
      await wait(20);
      const other = world.addHost().powerOn();
      await wait(5);
      expect(listFounders(world)).toEqual([m1.url, m2.url, other.url]);
    }),
  );

  test(
    "with less protection that came first holds the others back until it is corrected",
    foundingScenario(async ({ world, m1, m2, m3, wait }) => {
      m1.protection = WEAK;
      for (const host of [m2, m3]) host.powerOff();
      await wait(5);
      for (const host of [m2, m3]) host.powerOn();
      await wait(5);
      expect(m2.rejection).toBe("protection_mismatch");
      expect(world.clusters).toEqual([]);
      restartWith(m1, STRONG);
    }),
  );
});

test(
  "only one of two newcomers replaces a dead member, and the other finds the cluster full",
  scenario(
    async ({ world, m3, lose, wait }, first) => {
      const deadId = m3.member?.id;
      await lose(m3);
      const rivals = [world.addHost().powerOn(), world.addHost().powerOn()];
      await wait(90);
      expect(first.committed.removedIds).toEqual([deadId]);
      expect(rivals.filter(({ member }) => member !== undefined)).toHaveLength(1);
      expect(world.states.counts["cluster full"]).toBeGreaterThan(0);
    },
    { isSpare: false },
  ),
);

describe("a machine that would accept a revoked certificate", () => {
  const REVOKED = { "--revoked": "aa,bb" };

  test(
    "replaces nobody until it has all the serial numbers",
    scenario(async ({ world, m3, lose, wait, operator }, first) => {
      for (const host of world.hosts) host.settings = REVOKED;
      await operator.restart();
      await lose(m3);
      const { members } = first.committed;
      const outdated = Object.assign(world.addHost(), { settings: { "--revoked": "aa" } }).powerOn();
      await wait(60);
      expect(first.committed.members).toEqual(members);
      expect(await readReason(outdated)).toMatch(/has revoked: bb; add them to QUORATE_REVOKED/);
      outdated.settings = REVOKED;
      outdated.powerOff().powerOn();
    }),
  );

  test(
    "stops a recovery that needs it",
    scenario(async ({ world, m1, m2, m3, lose, wait, fail, succeed }) => {
      Object.assign(m1.powerOff(), { settings: REVOKED }).powerOn();
      await lose(m2, m3);
      const outdated = [world.addHost().powerOn(), world.addHost().powerOn()];
      await wait(20);
      expect((await fail({ gone: ["m2", "m3"] })).message).toContain("has revoked: aa,bb");
      for (const host of outdated) Object.assign(host.powerOff(), { settings: REVOKED }).powerOn();
      await wait(20);
      await succeed({ gone: ["m2", "m3"] });
    }),
  );
});
