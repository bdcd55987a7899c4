/**
 * Kills, pauses and partitions real processes under v2 load. The clients' history must be linearizable, and all members
 * must end with the same data. `npm run soak` runs this for longer, and `v3-faults.test.ts` covers the v3 API.
 */
import { expect, test } from "vitest";
import { disturbCluster } from "#test/rigs/node-faults/faults.ts";
import { runV2Faults } from "#test/rigs/node-faults/v2/run.ts";
import { quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

/** A low count makes members take and send snapshots during the test. */
const FLAGS = ["--snapshot-count", "300"];
const RUN = { seed: 2, seconds: 15, operationsMin: 1500, clients: 6, keys: 4 };

test.for(selectPrograms("etcd 3.4", "quorate node"))(
  "two nodes and a member of %s stay linearizable under v2 load with kills, pauses and partitions",
  async ([, found], context) => {
    const [lab, [third, node]] = openLab(context, requireBoth(found, quorateNode));
    const cluster = await Cluster.found(lab, [node, node, third], { flags: FLAGS });
    const { operations } = await runV2Faults(cluster, RUN, (signal) =>
      disturbCluster(cluster, RUN.seed, signal),
    );
    expect(operations).toBeGreaterThan(1000);
  },
);
