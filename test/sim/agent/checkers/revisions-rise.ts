/** A recovered cluster starts above every revision that a client has seen, unless no trace of that generation was in reach. */
import type { Cluster } from "../etcd/cluster.ts";
import { listFrozenDisks, type Recovery } from "../recovery.ts";
import type { World } from "../world.ts";

export function checkRevision(world: World, created: Cluster, recovery: Recovery): void {
  const { order, source } = recovery;
  for (const earlier of world.clusters) {
    if (!earlier.hasServed || created.first.revision > earlier.committed.revision) continue;
    const isKnownToADisk = listFrozenDisks(recovery).some(
      ({ state, allData, recorded }) =>
        recorded.some((each) => each === earlier.recovery) ||
        state.lineage?.clusterId === earlier.id ||
        allData.some(
          ({ cluster, damage, flushed }) => cluster === earlier && damage === undefined && flushed.index > 0,
        ),
    );
    const isKnown =
      isKnownToADisk || source?.cluster === earlier || order.request.report?.clusterId === earlier.id;
    world.check(
      !isKnown,
      "revisions-rise",
      `${created.id} starts at ${created.first.revision}, but ${earlier.id} has reached ${earlier.committed.revision}`,
    );
    world.reach("excused revision: generation unknown");
  }
}
