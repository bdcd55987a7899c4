/** Follows the client records from this machine, because the discovery service may not be able to look. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import { readClusterId } from "#etcd-api/client/check-cluster-id.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { Cluster } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { RecordedMember, RecordFacts } from "../assess/client-records.ts";
import { getUrlHost } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";

export async function queryClientRecord(url: string, probe: ServerProbe): Promise<RecordFacts> {
  const [connection, hosts] = await Promise.all([probe.connect(url), listHosts([url])]);
  if (connection.type !== "connected")
    return { url, hosts, isLocked: connection.type === "wantsCertificate", peerUrls: [] };
  let clusterId: bigint | undefined;
  // With authentication, the member list may be denied, but the cluster's ID is not.
  const list = await probe.call(url, Cluster.method.memberList, { linearizable: false }, async (open) => {
    clusterId = await readClusterId(open);
  });
  const peerUrls = list instanceof RpcError ? [] : list.members.flatMap(({ peerURLs }) => peerURLs);
  return { url, hosts, isLocked: connection.shown?.refusal !== undefined, clusterId, peerUrls };
}

/** @param answering The peer URLs that respond. */
export async function locateMember(
  { peerUrls, clientUrls }: Member,
  answering: ReadonlySet<string>,
): Promise<RecordedMember> {
  return { clientUrls, hosts: await listHosts(peerUrls), isUp: peerUrls.some((url) => answering.has(url)) };
}

/** Returns the hosts' names and addresses, because a record and a member may use either. */
async function listHosts(urls: readonly string[]): Promise<readonly string[]> {
  const names = urls.map((url) => getUrlHost(url).toLowerCase());
  return [...names, ...(await Promise.all(names.map(resolveHost))).flat()];
}
