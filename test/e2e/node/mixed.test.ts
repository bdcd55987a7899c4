/**
 * quorate nodes and etcd 3.4 in one cluster. Each kind leads, lags, catches up, leaves and joins, and all trees must
 * end up equal. `v3-mixed.test.ts` covers etcd 3.5 and the v3 API. To make the nodes the majority, run
 * `npm run soak -- --api v3 --story life --members 3.4,quorate,quorate`.
 */
import { expect, test } from "vitest";
import { getCatchUpEntries, getLoadFlags, SNAPSHOT_COUNT } from "#test/rigs/node-faults/v3/flags.ts";
import { makeKindLead } from "#test/rigs/node-faults/v3/mixed-scenario.ts";
import { type EtcdBinaries, etcd34, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";

const LAST_WORDS = "while all-have-restarted";

async function writeThroughAll(cluster: Cluster, what: string): Promise<void> {
  for (const member of cluster.running) await cluster.put(member, `/${what}/${member.name}`, `while ${what}`);
}

/** Stops a member while the others write, and then lets it catch up. */
async function lag(cluster: Cluster, member: ClusterMember, writes: number): Promise<void> {
  await member.program.stop("SIGKILL");
  await cluster.fill(cluster.running, writes, member.name);
  await cluster.restart(member);
  await cluster.waitForSameTree();
}

/** Takes a mixed cluster through elections, lag, replacement and restarts. Returns the final tree of all members. */
async function runLifecycle(
  lab: Lab,
  theirs: EtcdBinaries,
  ours: EtcdBinaries,
  kinds: readonly EtcdBinaries[],
): Promise<string> {
  const cluster = await Cluster.found(lab, kinds, { flags: getLoadFlags });
  for (const kind of [ours, theirs]) {
    await makeKindLead(cluster, kind);
    await writeThroughAll(cluster, kind === ours ? "quorate-leads" : "etcd-leads");
    await cluster.waitForSameTree();
  }
  for (const [leading, lagging] of [
    [theirs, ours],
    [ours, theirs],
  ] as const) {
    await makeKindLead(cluster, leading);
    const slow = cluster.filterByKind(lagging).find(({ id }) => id !== "") ?? cluster.members[0];
    if (slow === undefined) throw new Error("an empty cluster");
    await lag(cluster, slow, 50);
    await makeKindLead(cluster, leading);
    await lag(cluster, slow, getCatchUpEntries(leading) + 2 * SNAPSHOT_COUNT);
  }
  for (const kind of [ours, theirs]) {
    const [leaving] = cluster.filterByKind(kind);
    if (leaving === undefined) throw new Error("no member of this kind");
    // Add before removing. Without a 3.4 member the cluster version rises, and 3.4 could not join again.
    await cluster.add(kind);
    await writeThroughAll(cluster, "one-has-joined");
    expect(await cluster.remove(leaving)).toBe(0);
    await writeThroughAll(cluster, "another-has-left");
    await cluster.waitForSameTree();
  }
  // Restart all members from their data directories.
  await Promise.all(cluster.members.map(async (member) => cluster.restart(member)));
  await writeThroughAll(cluster, "all-have-restarted");
  return cluster.waitForSameTree();
}

test("two etcd 3.4 and a node keep equal trees through elections, lag, replacement and restarts", async (context) => {
  const [lab, [theirs, ours]] = openLab(context, requireBoth(etcd34, quorateNode));
  expect(await runLifecycle(lab, theirs, ours, [theirs, theirs, ours])).toContain(LAST_WORDS);
});
