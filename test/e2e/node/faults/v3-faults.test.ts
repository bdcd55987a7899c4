/**
 * Kills, pauses and partitions members and fills their disks under v3 load: keys, transactions, leases, watches,
 * compactions and permission changes. The history must be linearizable, and all members must end up equal. `npm run
 * soak -- --api v3` runs this for longer, and `v3-mixed.test.ts` covers replacing members.
 */
import { expect, test } from "vitest";
import { disturbCluster } from "#test/rigs/node-faults/faults.ts";
import { createSeededFlags } from "#test/rigs/node-faults/v3/flags.ts";
import { OPERATIONS_MIN, runV3Faults } from "#test/rigs/node-faults/v3/run.ts";
import { quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";

const SECONDS = 12;

test.concurrent.for(selectPrograms("quorate node", "etcd 3.5"))(
  "two nodes and a member of %s stay linearizable under v3 load with kills, pauses and partitions",
  async ([, found], context) => {
    const [lab, [third, node]] = openLab(context, requireBoth(found, quorateNode));
    const seed = 1;
    const cluster = await Cluster.found(lab, [node, node, third], { flags: createSeededFlags(seed) });
    const { operations } = await runV3Faults(cluster, { seed, clients: 6 }, () =>
      disturbCluster(cluster, seed, AbortSignal.timeout(SECONDS * 1000)),
    );
    expect(operations).toBeGreaterThanOrEqual(OPERATIONS_MIN);
  },
);

test.concurrent("a single node stays linearizable under v3 load while it is killed repeatedly", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const cluster = await Cluster.found(lab, [node], { flags: createSeededFlags(3) });
  const { operations } = await runV3Faults(cluster, { seed: 3, clients: 3 }, async () => {
    for (const member of [...cluster.members, ...cluster.members, ...cluster.members])
      await cluster.restart(member);
  });
  expect(operations).toBeGreaterThanOrEqual(OPERATIONS_MIN);
});

test.concurrent("a node with a full disk stops with a clear error, and catches up once there is space", async (context) => {
  const [lab, [node]] = openLab(context, requireBoth(quorateNode, smallDisks));
  // The first log segment preallocates 64 MB, so it is a snapshot or the database that runs out of space.
  const disk = await openSmallDisk(lab, "90m");
  const cluster = await Cluster.found(lab, [node, node, node], { flags: createSeededFlags(4), disk });
  await runV3Faults(cluster, { seed: 4, clients: 3 }, async () => {
    const [full, ...others] = cluster.members;
    if (full === undefined) throw new Error("an empty cluster");
    await disk.fill();
    // Only the load writes until the node stops, because it may be the leader and take some writes with it.
    expect(await full.program.waitForExit()).toMatchObject({ code: 1 });
    expect(full.program.output).toMatch(/no space left on device|ENOSPC|the disk is full/);
    await cluster.fill(others, 500, "without-it");
    await disk.empty();
    await cluster.restart(full);
    expect(await cluster.waitForSameTree()).toContain("without-it-499");
  });
});
