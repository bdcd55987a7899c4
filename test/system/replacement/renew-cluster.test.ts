import { expect, test } from "vitest";
import { both, etcd34, etcd35, quorateNode } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { fleetsNeed } from "./fleet.ts";
import { describeRenewal, renewCluster } from "./renew-cluster.ts";

test("a mixed cluster outlives its founders and grows to five, with its URL, its DNS name and every write", async (context) => {
  const [lab, [[old, etcd], [node]]] = openLab(
    context,
    both(both(etcd34, etcd35), both(quorateNode, fleetsNeed)),
  );
  const renewal = await renewCluster(lab, {
    kinds: [old, etcd, node, etcd, etcd, node, etcd],
    isSecure: false,
    needsSnapshots: false,
    writePauseMs: 500,
  });
  await context.annotate(describeRenewal(renewal));
  expect(renewal.acknowledged).toBeGreaterThan(0);
  expect(renewal.lost).toEqual([]);
});
