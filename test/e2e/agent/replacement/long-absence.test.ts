import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";

test.for([
  ["etcd", etcd35],
  ["quorate node", quorateNode],
] as const)(
  "%s: a leader hands over when its agent stops, and returns at a new address after all its peers have moved",
  async ([, found], context) => {
    const [lab, [kind]] = openLab(context, requireBoth(found, fleetsNeed));
    const fleet = await Fleet.open(lab, { etcdctl: kind.etcdctl, hasTls: true });
    const founders = await fleet.found(kind);
    const leader = await fleet.findLeader(founders);
    const ids = (await fleet.listMembers(leader)).map(({ id }) => id);

    expect(await leader.program.stop()).toMatchObject({ code: 0 });
    expect(leader.program.output).toContain("leadership transfer finished");

    const moved = [];
    for (const host of [...founders.filter((each) => each !== leader), leader]) {
      // After a crash, etcd may not know that the last move was committed, and would then find no peer at all.
      if (host !== leader) await host.program.stop();
      const next = await fleet.move(host);
      await next.program.waitForOutput(/updated this member's peer URLs/);
      expect((await fleet.listMembers(next)).map(({ id }) => id)).toEqual(ids);
      moved.push(next);
    }
    await fleet.settle(moved);
  },
);
