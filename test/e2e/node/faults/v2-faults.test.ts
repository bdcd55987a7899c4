/**
 * Kills, pauses and partitions real processes under v2 load. The clients' history must be linearizable, and all members
 * must end with the same data. `npm run soak` runs this for longer, and `v3-faults.test.ts` covers the v3 API.
 */
import { expect, test } from "vitest";
import { disturbCluster } from "#test/rigs/node-faults/faults.ts";
import { runV2Faults } from "#test/rigs/node-faults/v2/run.ts";
import { etcd34, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";

/** A low count makes members take and send snapshots during the test. */
const FLAGS = ["--snapshot-count", "300"];
const RUN = { seed: 1, seconds: 15, operationsMin: 1500, clients: 6, keys: 4 };

test.concurrent("three quorate nodes stay linearizable under v2 load with kills, pauses and partitions", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const cluster = await Cluster.found(lab, [node, node, node], { flags: FLAGS });
  const { operations } = await runV2Faults(cluster, RUN, (signal) => disturbCluster(cluster, 1, signal));
  expect(operations).toBeGreaterThan(1000);
});

test.concurrent("two quorate nodes and an etcd stay linearizable under v2 load with faults", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
  const cluster = await Cluster.found(lab, [node, node, etcd], { flags: FLAGS });
  const { operations } = await runV2Faults(cluster, { ...RUN, seed: 2 }, (signal) =>
    disturbCluster(cluster, 2, signal),
  );
  expect(operations).toBeGreaterThan(1000);
});
