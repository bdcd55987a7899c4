/** Examines where the client SRV records of a token or a domain lead. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import type { Cluster, TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import { assessClientRecords, SYNC_TOKEN } from "./assess/client-records.ts";
import { locateMember, queryClientRecord } from "./collect/client-records.ts";
import type { PeerAddress, PeerFacts } from "./collect/peers.ts";
import { error, type Finding } from "./finding.ts";
import { getUrlHost } from "./hosts.ts";
import { resolveHost } from "./resolve-host.ts";

export interface PublishedRecords {
  readonly peers: readonly PeerAddress[];
  /** The URLs that the client SRV records stand for. */
  readonly clientRecords?: readonly string[] | undefined;
  /** The cluster as the status of an open token or a DNS token describes it. */
  readonly tokenPeers?: TokenPeers | undefined;
  /** Whether the token's settings decide the client port or scheme, although its cluster has been seen. */
  readonly overridesObserved?: boolean | undefined;
  /** Whether a discovery service publishes the examined domain. */
  readonly isTokenDomain?: boolean | undefined;
}

interface Seen {
  /** The cluster that most peers belong to. */
  readonly running: Cluster | undefined;
  readonly peers: readonly PeerFacts[];
  /** The cluster in the examined member's log. */
  readonly memberOf: bigint | undefined;
}

export async function diagnoseClientRecords(
  { clientRecords = [], tokenPeers, isTokenDomain, overridesObserved }: PublishedRecords,
  { running, peers, memberOf }: Seen,
  probe: ServerProbe,
): Promise<readonly Finding[]> {
  if (clientRecords.length === 0) return [];
  const answering = new Set(
    peers.filter(({ answer }) => answer?.clusterId === running?.clusterId).map(({ url }) => url),
  );
  const [records, members] = await Promise.all([
    Promise.all(clientRecords.map((url) => queryClientRecord(url, probe))),
    Promise.all((running?.members ?? []).map((member) => locateMember(member, answering))),
  ]);
  // If the examined member belongs to the cluster at these addresses, its token may only have missed a restore.
  const isOwn = memberOf !== undefined && memberOf === running?.clusterId;
  const ownId = isOwn ? memberOf : (tokenPeers?.foundersId ?? running?.clusterId);
  const findings = [
    ...assessClientRecords(records, ownId, running && { ...running, members }, overridesObserved),
  ];
  if (!isTokenDomain || running === undefined || memberOf !== undefined) return findings;
  // A domain does not name its cluster. But a cluster that still consists of its founders has not grown out of the token's.
  const hasOnlyFounders = computeClusterId(running.members.map(({ id }) => id)) === running.clusterId;
  if (!hasOnlyFounders || running.members.length * 2 >= new Set(clientRecords.map(getUrlHost)).size)
    return findings;
  return [
    ...findings,
    error(
      "client_srv_other_cluster",
      `the client SRV records lead to cluster ${formatId(running.clusterId)}, which was founded without most of the members that they list`,
      `run doctor with the token's URL, which names its cluster; if the token is out of date, ${SYNC_TOKEN}`,
    ),
  ];
}

/**
 * Replaces the peers of a token's domain with those that its client records lead to. An open token's server records list
 * its founders for ever, although they may have left, and their addresses may belong to somebody else.
 */
export async function withPresentPeers<T extends PublishedRecords>(found: T, probe: ServerProbe): Promise<T> {
  const { peers: servers, clientRecords = [], isTokenDomain } = found;
  const hosts = new Set(clientRecords.map(getUrlHost));
  const kept = servers.filter(({ url }) => hosts.has(getUrlHost(url)));
  if (!isTokenDomain || hosts.size === 0) return found;
  const others = clientRecords.filter(
    (url) => !kept.some((peer) => getUrlHost(peer.url) === getUrlHost(url)),
  );
  // The DNS section reports targets without an address.
  const addresses = await Promise.all(others.map((url) => resolveHost(getUrlHost(url))));
  const added = others.filter((_url, at) => addresses[at]?.length !== 0);
  const records = await Promise.all(added.map((url) => queryClientRecord(url, probe)));
  const listed = records.flatMap(({ peerUrls }) => peerUrls);
  // If no new member lists its peers, they most likely use the founders' scheme and port.
  const guessed = servers
    .slice(0, 1)
    .flatMap(({ url }) => added.map((record) => url.replace(getUrlHost(url), getUrlHost(record))));
  const urls = new Set([...kept.map(({ url }) => url), ...(listed.length > 0 ? listed : guessed)]);
  return { ...found, peers: Array.from(urls, (url) => ({ name: "", url })) };
}
