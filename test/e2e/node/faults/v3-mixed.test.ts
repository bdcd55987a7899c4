/**
 * quorate nodes and etcd 3.5 in one cluster, under v3 load and v2 writes. Members are replaced until all are of the
 * other kind, and back again. Each kind leads and receives the other's snapshots, and all must end with the same keys,
 * leases, users and trees. etcd 3.4 retains 5000 entries and takes too long here:
 * `npm run soak -- --api v3 --story life --members 3.4,quorate,quorate`.
 */
import { expect, test } from "vitest";
import { getLoadFlags } from "#test/rigs/node-faults/v3/flags.ts";
import { replace, runMixedScenario } from "#test/rigs/node-faults/v3/mixed-scenario.ts";
import { runV3Faults } from "#test/rigs/node-faults/v3/run.ts";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectRows } from "#test/support/lab/matrix.ts";

/** The numbers of nodes at which each kind leads and sends a snapshot to the other. */
const MIXTURES = selectRows<number>([1], [2]);

test("an etcd cluster is replaced member by member with quorate nodes under load, and back", async (context) => {
  const [lab, [theirs, ours]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await Cluster.found(lab, [theirs, theirs, theirs], { flags: getLoadFlags });
  await runV3Faults(cluster, { seed: 1, clients: 3 }, async () => {
    for (const leaving of cluster.members) {
      await replace(cluster, leaving, ours);
      if (MIXTURES.includes(cluster.filterByKind(ours).length))
        await runMixedScenario(cluster, [ours, theirs]);
    }
    expect(cluster.members.map(({ kind }) => kind)).toEqual([ours, ours, ours]);
    for (const leaving of cluster.members) await replace(cluster, leaving, theirs);
  });
  for (const member of cluster.members) await cluster.put(member, `/last/${member.name}`, "last-word");
  expect(await cluster.waitForSameTree()).toContain("last-word");
});
