/**
 * Retention never removes a backup of another cluster that may still be running, a backup that a restore needs, or the
 * last backup.
 */
import type { Backup } from "../backups.ts";
import type { Cluster } from "../etcd/cluster.ts";
import type { Host } from "../host.ts";

export function checkRemoval({ world, name, backups, volume }: Host, own: Cluster, removed: Backup): void {
  const { cluster, listed } = removed;
  world.states.add(cluster === own ? "backup expired" : "predecessor's backup expired");
  world.check(
    backups?.some((backup) => backup.cluster === own) === true,
    "last-backup-stays",
    `${name} removes its cluster's last backup`,
  );
  const isServing = world.leaders.some(({ data }) => data.cluster === cluster);
  const isPredecessor = own.recovery?.order.replaces.includes(cluster.id) === true;
  // A recovery from copies of the disks cannot know that the originals still run.
  world.check(
    cluster === own || (isPredecessor && (!isServing || world.faults.counts.copied > 0)),
    "others-backups-stay",
    `${name} removes a backup of cluster ${cluster.id}`,
  );
  const generation = own.recovery?.order.generation ?? 0;
  const isNeeded = volume.state.aborted.some(({ id }) => {
    const order = world.recoveries.get(id)?.order;
    return order?.source.backup === listed.name && order.generation > generation;
  });
  world.check(!isNeeded, "restore-source-stays", `${name} removes the source of its aborted restore`);
}
