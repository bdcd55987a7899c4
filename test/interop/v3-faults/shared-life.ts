/**
 * What a cluster of several kinds lives through: members of each lead in turn, while one of another sleeps until only a
 * snapshot helps it; all start again from their disks; and any may be replaced by one of any kind.
 */
import { ROOT } from "../../linearizability/v3/grants.ts";
import type { EtcdBinaries } from "../support/binaries.ts";
import type { Cluster, ClusterMember } from "../support/cluster.ts";
import { etcdctl, etcdctlOnce } from "../support/etcd.ts";
import { eventually } from "../support/eventually.ts";
import type { Lab } from "../support/lab.ts";
import { catchUpEntries, SNAPSHOT_COUNT } from "./flags.ts";

/** In the words of all kinds. */
const APPLIED_SNAPSHOT = /applied snapshot|finished applying incoming snapshot/;

export async function shareLife(lab: Lab, cluster: Cluster, kinds: readonly EtcdBinaries[]): Promise<void> {
  for (const leading of kinds)
    for (const lagging of kinds.filter((kind) => kind !== leading)) {
      let isSent = false;
      // On a busy machine another one may lead by then, who keeps more.
      while (!isSent) {
        const leader = await letLead(lab, cluster, leading);
        isSent = await oversleep(cluster, oneOf(cluster, lagging, leader), leading);
      }
    }
  await Promise.all(cluster.members.map(async (member) => cluster.restart(member)));
}

/**
 * Another member comes as a learner, so that it gets what there is first, is promoted, and then this one leaves. By the v3
 * API: where that asks for users, the v2 API changes no members.
 */
export async function replace(
  lab: Lab,
  cluster: Cluster,
  leaving: ClusterMember,
  by: EtcdBinaries,
): Promise<void> {
  const change = async (...args: readonly string[]): Promise<string> => {
    // The leader itself: with auth on, an etcd that leads refuses what another member passes on to it for a user.
    const { clientUrl } = await cluster.leader();
    return etcdctlOnce(lab, by, [clientUrl], "3", `--user=${ROOT}:${ROOT}`, "member", ...args);
  };
  const { id } = await cluster.add(by, (peerUrl) =>
    doneOnce("a learner is added", /Peer URLs already exists/, () =>
      change("add", "learner", "--learner", `--peer-urls=${peerUrl}`),
    ),
  );
  await doneOnce("the learner is promoted", /can only promote a learner member$/m, () =>
    change("promote", id),
  );
  const code = await cluster.remove(leaving, () =>
    doneOnce("a member is removed", /member not found/i, () => change("remove", leaving.id)),
  );
  if (code !== 0) throw new Error(`${leaving.name} was removed, and ended with ${code}`);
}

/** @param isDone What is said if an attempt before was carried out, and its answer lost. */
async function doneOnce(what: string, isDone: RegExp, act: () => Promise<unknown>): Promise<void> {
  await eventually(what, async () => {
    try {
      await act();
    } catch (error) {
      if (!isDone.test(String(error))) throw error;
    }
    return true;
  });
}

/** It sleeps while the others write more than a leader of this kind keeps. @returns Whether it got a snapshot. */
async function oversleep(cluster: Cluster, member: ClusterMember, leading: EtcdBinaries): Promise<boolean> {
  await member.program.stop("SIGKILL");
  await cluster.fill(cluster.running, catchUpEntries(leading) + 2 * SNAPSHOT_COUNT, member.name);
  await cluster.restart(member);
  await cluster.agreedTree();
  return APPLIED_SNAPSHOT.test(member.program.output);
}

/** Makes a member of this kind lead. */
async function letLead(lab: Lab, cluster: Cluster, kind: EtcdBinaries): Promise<ClusterMember> {
  return eventually(`one of ${kind.version} leads`, async () => {
    const leader = await cluster.leader();
    if (leader.kind === kind) return leader;
    const asRoot = ["3", `--user=${ROOT}:${ROOT}`] as const;
    await etcdctl(lab, leader.kind, [leader.clientUrl], ...asRoot, "move-leader", oneOf(cluster, kind).id);
    return undefined;
  });
}

function oneOf(cluster: Cluster, kind: EtcdBinaries, but?: ClusterMember): ClusterMember {
  const found = cluster.ofKind(kind).find((member) => member !== but);
  if (found === undefined) throw new Error(`no member of ${kind.version}`);
  return found;
}
