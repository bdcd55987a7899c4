/** No acknowledged write is lost unless the accepted plan has said so, and a plain `recover` takes the newest data that answers. */
import { must } from "#lib/assert.ts";
import type { Cluster } from "../etcd/cluster.ts";
import { type Entry, findEntry, hasWrite } from "../etcd/log.ts";
import { listFrozenDisks, type Recovery } from "../recovery.ts";
import type { World } from "../world.ts";
import { findAbandonment } from "./rollbacks-are-noticed.ts";

const NAME = "acknowledged-is-kept";

/** Called before a leader commits up to `entry`. */
export function checkCommit(world: World, cluster: Cluster, entry: Entry): void {
  if (findEntry(entry, (each) => each === cluster.committed) === undefined) {
    world.check(cluster.hasRunCopy, NAME, `${cluster.id} overwrites committed entries`);
    world.abandon("end: two copies of a member diverged");
  }
  for (const { recovery } of world.clusters)
    if (recovery?.source?.cluster === cluster) checkPromise(world, recovery, entry.write);
}

/** Called when a recovery commits. */
export function checkSource(world: World, recovery: Recovery): void {
  const { order, announcesLoss, excuses } = recovery;
  const source = must(recovery.source, () => "a commit follows a build");
  world.states.add(announcesLoss ? "recovered with announced loss" : "recovered without loss");
  if (order.source.backup !== undefined) world.states.add("recovered from a backup");
  if (order.source.folder !== undefined) world.states.add("recovered from data moved aside");
  if (source.cluster.recovery !== undefined) world.states.add("recovered again");
  for (const cluster of world.clusters) {
    const isOpen = cluster.hasServed && !world.isReplaced(cluster) && !excuses.has(cluster);
    if (cluster === source.cluster || isOpen) checkPromise(world, recovery, cluster.committed.write);
  }
  if (order.request.from !== undefined || order.request.time !== undefined) return;
  // A backup from before a rollback can be ahead of every disk. rollbacks-are-noticed.ts demands a warning for that.
  if (order.source.backup !== undefined && findAbandonment(source.cluster, source.last) !== undefined) return;
  for (const { data } of listFrozenDisks(recovery)) {
    if (data === undefined || data.damage !== undefined || data.cluster.hasRunCopy) continue;
    const { cluster, memberId, last } = data;
    if (
      !cluster.committed.members.some(({ id }) => id === memberId) ||
      (cluster !== source.cluster && world.isReplaced(cluster))
    )
      continue;
    const write = findEntry(last, (entry) => hasWrite(cluster.committed, entry.write))?.write ?? 0;
    world.check(
      hasWrite(source.last, write),
      "newest-source",
      `member ${memberId} has answered with write ${write}, which the source lacks`,
    );
  }
}

function checkPromise(world: World, { announcesLoss, source, frozen }: Recovery, write: number): void {
  if (announcesLoss || source === undefined || hasWrite(source.last, write)) return;
  if ([...frozen.keys()].some(({ hasTwin }) => hasTwin)) world.reach("excused loss: copied disk");
  else world.check(false, NAME, `write ${write} is lost, although the plan has promised no loss`);
}
