/** Follows the client records from this machine, because the discovery service may not be able to look. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import { readClusterId } from "#etcd-api/client/check-cluster-id.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { Cluster } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { RecordedMember, RecordFacts } from "../assess/client-records.ts";
import { classifyReach, getUrlHost } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";

export async function queryClientRecord(url: string, probe: ServerProbe): Promise<RecordFacts> {
  const [connection, hosts] = await Promise.all([probe.connect(url), listHosts([url])]);
  if (connection.type !== "connected")
    return {
      url,
      hosts,
      isLocked: connection.type === "wantsCertificate",
      isRefused: connection.type === "refused",
      peerUrls: [],
    };
  let clusterId: bigint | undefined;
  // With authentication, the member list may be denied, but the cluster's ID is not.
  const list = await probe.call(url, Cluster.method.memberList, { linearizable: false }, async (open) => {
    clusterId = await readClusterId(open);
  });
  const peerUrls = list instanceof RpcError ? [] : list.members.flatMap(({ peerURLs }) => peerURLs);
  return {
    url,
    hosts,
    isLocked: connection.shown?.refusal !== undefined,
    isRefused: false,
    clusterId,
    peerUrls,
  };
}

/**
 * @param answering The peer URLs that respond.
 * @param probe With it, the client URLs on other hosts are asked too.
 */
export async function locateMember(
  { peerUrls, clientUrls }: Member,
  answering: ReadonlySet<string>,
  probe: ServerProbe | undefined,
): Promise<RecordedMember> {
  const hosts = await listHosts(peerUrls);
  const isUp = peerUrls.some((url) => answering.has(url));
  const remote = clientUrls.filter((url) => url.startsWith("http") && classifyReach(url) === "network");
  const elsewhere = remote.map(async (url) => {
    const isOnPeerHost = (await listHosts([url])).some((host) => hosts.includes(host));
    return probe === undefined || !isUp || isOnPeerHost ? [] : [await queryClientRecord(url, probe)];
  });
  return { clientUrls, hosts, isUp, elsewhere: (await Promise.all(elsewhere)).flat() };
}

/** Returns the hosts' names and addresses, because a record and a member may use either. */
export async function listHosts(urls: readonly string[]): Promise<readonly string[]> {
  const names = urls.map((url) => getUrlHost(url).toLowerCase());
  return [...names, ...(await Promise.all(names.map(resolveHost))).flat()];
}
