/** Once a later cluster has served, an earlier one acknowledges no write, unless a recovery had no means to stop it. */
import type { AgentState } from "../coverage.ts";
import type { Cluster } from "../etcd/cluster.ts";
import { type Entry, findEntry, listVoters } from "../etcd/log.ts";
import type { Recovery } from "../recovery.ts";
import type { World } from "../world.ts";

/** Called when a cluster acknowledges a write. */
export function checkServing(world: World, cluster: Cluster): void {
  for (const later of world.clusters.slice(world.clusters.indexOf(cluster) + 1)) {
    if (!later.hasServed) continue;
    // founding-is-safe.ts checks that a second founding needs a service that lies.
    const excuse =
      later.recovery === undefined ? "excused split: founding window" : later.recovery.excuses.get(cluster);
    if (excuse === undefined)
      world.check(false, "one-cluster-serves", `${cluster.id} serves beside ${later.id}`);
    else world.reach(excuse);
  }
}

/**
 * Records why the recovery could not stop each earlier cluster. It runs when the recovery commits, so that no later
 * event can serve as an excuse.
 */
export function findExcuses(world: World, created: Cluster, recovery: Recovery): void {
  for (const earlier of world.clusters) {
    const excuse =
      findLateExcuse(world, earlier, created) ??
      findExcuse(world, earlier, recovery) ??
      findInheritedExcuse(world, earlier, created, recovery);
    if (excuse !== undefined) recovery.excuses.set(earlier, excuse);
  }
}

/**
 * Excuses a late commit: a second recovery has declared the chosen machine gone, and that machine's own commit only
 * takes effect afterwards.
 */
function findLateExcuse({ clusters }: World, earlier: Cluster, created: Cluster): AgentState | undefined {
  if (!earlier.recovery?.order.replaces.includes(created.id)) return undefined;
  const isDeclaredGone = clusters.some(
    ({ recovery }) =>
      recovery?.announcesLoss &&
      recovery.order.replaces.includes(created.id) &&
      created.first.members.every(({ name }) => recovery.order.request.gone.includes(name)),
  );
  return isDeclaredGone ? "excused split: declared gone" : undefined;
}

function findExcuse(
  world: World,
  earlier: Cluster,
  { order, frozen, announcesLoss }: Recovery,
): AgentState | undefined {
  const volumes = [...frozen.keys()];
  const voters = listVoters(earlier.committed);
  if (
    volumes.some(
      ({ hasTwin, allData }) =>
        hasTwin &&
        allData.some(
          ({ cluster }) => findEntry(earlier.first, (entry) => entry === cluster.first) !== undefined,
        ),
    )
  )
    return "excused split: copied disk";
  if (!announcesLoss) return undefined;
  const absent = voters.filter(({ id }) => !volumes.some(({ data }) => data?.memberId === id));
  const unnamed = absent.filter(
    ({ id, name }) => !order.request.gone.includes(name) && !order.request.gone.includes(id),
  );
  const existing = unnamed.filter(({ id }) => world.hosts.some(({ volume }) => volume.data?.memberId === id));
  if (unnamed.length < absent.length && existing.length <= voters.length / 2)
    return "excused split: declared gone";
  const lists: Pick<Entry, "members">[] = volumes.flatMap(
    ({ data, state }) => (data?.damage === undefined ? data?.last : state.member) ?? [],
  );
  if (order.request.report !== undefined) lists.push(order.request.report);

  const isListKnown = lists.some(
    (list) =>
      listVoters(list).length === voters.length &&
      voters.every(({ id }) => listVoters(list).some((each) => each.id === id)),
  );
  const isAttemptKnown = volumes.some((volume) =>
    frozen.get(volume)?.state.attempts.some(({ clusterId }) => clusterId === earlier.id),
  );
  if (isAttemptKnown && voters.length === 1 && voters[0]?.id === earlier.first.members[0]?.id)
    return undefined;
  return isListKnown ? undefined : "excused split: members unknown";
}

/** If a split was excused, the excuse still holds after one of its two clusters has been recovered. */
function findInheritedExcuse(
  { clusters }: World,
  earlier: Cluster,
  created: Cluster,
  { order }: Recovery,
): AgentState | undefined {
  for (const other of clusters) {
    if (other === earlier || !order.replaces.includes(other.id)) continue;
    const isAncestor = findEntry(created.first, (entry) => entry === other.first) !== undefined;
    if (isAncestor && other.recovery === undefined && earlier.recovery === undefined)
      return "excused split: founding window";
    const excuse =
      other.recovery?.excuses.get(earlier) ??
      (order.replaces.includes(earlier.id) ? undefined : earlier.recovery?.excuses.get(other));
    if (excuse !== undefined) return excuse;
  }
  return undefined;
}
