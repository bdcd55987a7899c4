/** The steps and waits that the tests in this folder share. They avoid the v2 API, which etcd 3.6 and 3.7 lack. */
import { getCatchUpEntries, SNAPSHOT_COUNT } from "#test/rigs/node-faults/v3/flags.ts";
import { APPLIED_SNAPSHOT } from "#test/rigs/node-faults/v3/mixed-scenario.ts";
import { type Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { callGateway, logIn } from "#test/support/lab/gateway.ts";
import { ROOT } from "#test/support/linearizability/v3/grants.ts";

const WRITERS = 25;

/** Keeps `to` down until the log of `from` has moved on, and checks that it then gets a snapshot. */
export async function sendSnapshot(cluster: Cluster, from: ClusterMember, to: ClusterMember): Promise<void> {
  await cluster.makeLeader(from);
  // A leader keeps its log for 30 s after it has sent a snapshot, so the log may have to grow for that long.
  do {
    await to.program.stop("SIGKILL");
    for (let count = 0; count < getCatchUpEntries(from.kind) + 2 * SNAPSHOT_COUNT; count += WRITERS)
      await growLog(from);
    await cluster.restart(to);
  } while (!APPLIED_SNAPSHOT.test(to.program.output));
}

/** Adds entries without revisions, which the checker of the load would not expect. */
async function growLog(member: ClusterMember): Promise<unknown> {
  const token = await logIn(member, ROOT);
  const append = (): Promise<unknown> =>
    callGateway(member, "kv/deleterange", { key: btoa("absent") }, token).catch((error: unknown) => {
      // The load changes permissions all the time. A request that such a change overtakes fails, but is in the log.
      if (!String(error).includes("revision of auth store is old")) throw error;
    });
  return Promise.all(Array.from({ length: WRITERS }, append));
}

/** Waits until all members have the same keys and the same member list, and returns both as text. */
export async function waitForAgreement({ members }: Cluster): Promise<string> {
  return eventually("all members agree", async () => {
    const views = await Promise.all(
      members.map(async (member) => {
        const keys = await callGateway<{ kvs?: unknown }>(member, "kv/range", {
          key: "AA==",
          range_end: "AA==",
        });
        return `${JSON.stringify(keys.kvs)} ${observe(await (await fetch(`${member.peerUrl}/members`)).text())}`;
      }),
    );
    if (new Set(views).size > 1) throw new Error(views.join(""));
    return views[0];
  });
}
