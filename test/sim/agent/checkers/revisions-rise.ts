/** A recovered cluster starts above every revision that a client has seen, unless no trace of that generation was in reach. */
import type { Cluster } from "../etcd/cluster.ts";
import type { Recovery } from "../recovery.ts";
import type { World } from "../world.ts";

export function checkRevision(world: World, created: Cluster, { frozen, order, source }: Recovery): void {
  for (const earlier of world.clusters) {
    if (!earlier.hasServed || created.first.revision > earlier.committed.revision) continue;
    const hasWitness = [...frozen].some(
      ([volume, { state }]) =>
        earlier.recovery?.frozen.has(volume) ||
        state.lineage?.clusterId === earlier.id ||
        volume.allData.some(
          ({ cluster, damage, flushed }) => cluster === earlier && damage === undefined && flushed.index > 0,
        ),
    );
    const isKnown =
      hasWitness || source?.cluster === earlier || order.request.report?.clusterId === earlier.id;
    world.check(
      !isKnown,
      "revisions-rise",
      `${created.id} starts at ${created.first.revision}, but ${earlier.id} has reached ${earlier.committed.revision}`,
    );
    world.reach("excused revision: generation unknown");
  }
}
