/** Starts the servers to compare: new single-member clusters, all with the same name. */
import { type EtcdBinaries } from "#test/support/lab/binaries.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Server } from "./lockstep.ts";

/** Starts a server and reads its identity. */
export async function startServer(lab: Lab, binaries: EtcdBinaries): Promise<Server> {
  // This is etcd's default, but not a node's.
  const { clientUrl, peerUrl, clientPort } = await startSingleMember(lab, binaries, "m", ["--cors=*"]);
  const answer = await fetch(`${clientUrl}/v2/members`);
  const { members } = (await answer.json()) as { members: { id: string }[] };
  const id = members[0]?.id;
  const clusterId = answer.headers.get("x-etcd-cluster-id");
  if (id === undefined || clusterId === null) throw new Error(`${clientUrl} does not say who it is`);
  return { port: clientPort, identity: { id, clusterId, peerUrl, clientUrl } };
}
