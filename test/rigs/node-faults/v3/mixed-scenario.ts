/**
 * The scenario for a mixed cluster. Each kind leads in turn, while a member of another kind lags until it needs a
 * snapshot. All members restart from disk, and any may be replaced by one of any kind.
 */

import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import type { Cluster, ClusterMember } from "#test/support/lab/cluster.ts";
import { getCatchUpEntries, SNAPSHOT_COUNT } from "./flags.ts";

/** Matches the log line of every kind of member. */
export const APPLIED_SNAPSHOT = /applied snapshot|finished applying incoming snapshot/;
const SENT_SNAPSHOT = /(?:sending|start to send) database snapshot/;

export async function runMixedScenario(cluster: Cluster, kinds: readonly EtcdBinaries[]): Promise<void> {
  for (const leading of kinds)
    for (const lagging of kinds.filter((kind) => kind !== leading)) {
      await restartSnapshotSenders(cluster, leading);
      const leader = await makeKindLead(cluster, leading);
      await makeMemberLag(cluster, findMember(cluster, lagging, leader), leading);
    }
  await Promise.all(cluster.members.map(async (member) => cluster.restart(member)));
}

/** Adds a new member, and then removes the old one. */
export async function replace(cluster: Cluster, leaving: ClusterMember, by: EtcdBinaries): Promise<void> {
  await cluster.addAndPromote(by);
  const code = await cluster.remove(leaving);
  if (code !== 0) throw new Error(`${leaving.name} was removed, and ended with ${code}`);
}

/** Keeps a member down while the others write more than this kind of leader retains, so that it needs a snapshot. */
async function makeMemberLag(cluster: Cluster, member: ClusterMember, leading: EtcdBinaries): Promise<void> {
  await member.program.stop("SIGKILL");
  await cluster.fill(cluster.running, getCatchUpEntries(leading) + 2 * SNAPSHOT_COUNT, member.name);
  await cluster.restart(member);
  await cluster.waitForSameTree();
  await member.program.waitForOutput(APPLIED_SNAPSHOT);
}

/**
 * Both etcd and the node keep their whole log for 30 s after they have sent a snapshot, so a member that lags would
 * catch up without one. A restart ends that time.
 */
async function restartSnapshotSenders(cluster: Cluster, kind: EtcdBinaries): Promise<void> {
  for (const member of cluster.filterByKind(kind))
    if (SENT_SNAPSHOT.test(member.program.output)) await cluster.restart(member);
}

/** Makes a member of this kind lead. */
export async function makeKindLead(cluster: Cluster, kind: EtcdBinaries): Promise<ClusterMember> {
  const leader = await cluster.leader();
  if (leader.kind === kind) return leader;
  const heir = findMember(cluster, kind);
  await cluster.makeLeader(heir);
  return heir;
}

function findMember(cluster: Cluster, kind: EtcdBinaries, but?: ClusterMember): ClusterMember {
  const found = cluster.filterByKind(kind).find((member) => member !== but);
  if (found === undefined) throw new Error(`no member of ${kind.version}`);
  return found;
}
