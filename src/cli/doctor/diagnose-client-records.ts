/** Examines where the client SRV records of a token or a domain lead. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import type { StatusObserved } from "#discovery-api/messages/token-status.ts";
import type { Cluster, TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import {
  assessClientRecords,
  chooseEndpoint,
  type RecordFacts,
  SYNC_TOKEN,
} from "./assess/client-records.ts";
import { listHosts, locateMember, queryClientRecord } from "./collect/client-records.ts";
import { type PeerAddress, type PeerFacts, queryPeer } from "./collect/peers.ts";
import { error, type Finding, type ReportSection, warning } from "./finding.ts";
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
  readonly observed?: StatusObserved | undefined;
  /** Whether a discovery service publishes the examined domain. */
  readonly isTokenDomain?: boolean | undefined;
}

type DomainRecords = PublishedRecords & { readonly section: ReportSection };

interface Seen {
  /** The cluster that most peers belong to. */
  readonly running: Cluster | undefined;
  readonly peers: readonly PeerFacts[];
  /** The cluster in the examined member's log. */
  readonly memberOf: bigint | undefined;
  /** Whether doctor has no TLS files for the client ports. */
  readonly lacksTls: boolean;
}

interface RecordDiagnosis {
  readonly findings: readonly Finding[];
  /** Where to ask each member for its health, by its ID. */
  readonly endpoints: ReadonlyMap<bigint, string | undefined>;
}

export async function diagnoseClientRecords(
  { clientRecords = [], tokenPeers, isTokenDomain, overridesObserved }: PublishedRecords,
  { running, peers, memberOf, lacksTls }: Seen,
  probe: ServerProbe,
): Promise<RecordDiagnosis> {
  if (clientRecords.length === 0) return { findings: [], endpoints: new Map() };
  const answering = new Set(
    peers.filter(({ answer }) => answer?.clusterId === running?.clusterId).map(({ url }) => url),
  );
  const records = await Promise.all(clientRecords.map((url) => queryClientRecord(url, probe)));
  const hasFailure = records.some(({ clusterId, isLocked }) => clusterId === undefined && !isLocked);
  const members = await Promise.all(
    (running?.members ?? []).map((member) => locateMember(member, answering, hasFailure ? probe : undefined)),
  );
  const located = running && { ...running, members };
  const endpoints = new Map(
    running?.members.map(({ id }, at) => [
      id,
      located && members[at] && chooseEndpoint(members[at], records, located, lacksTls),
    ]),
  );
  // If the examined member belongs to the cluster at these addresses, its token may only have missed a restore.
  const isOwn = memberOf !== undefined && memberOf === running?.clusterId;
  const ownId = isOwn ? memberOf : (tokenPeers?.foundersId ?? running?.clusterId);
  const findings = [...assessClientRecords(records, ownId, located, overridesObserved)];
  if (!isTokenDomain || running === undefined || memberOf !== undefined) return { findings, endpoints };
  // A domain does not name its cluster. But a cluster that still consists of its founders has not grown out of the token's.
  const hasOnlyFounders = computeClusterId(running.members.map(({ id }) => id)) === running.clusterId;
  if (hasOnlyFounders && running.members.length * 2 < new Set(clientRecords.map(getUrlHost)).size)
    findings.push(
      error(
        "client_srv_other_cluster",
        `the client SRV records lead to cluster ${formatId(running.clusterId)}, which was founded without most of the members that they list`,
        `run doctor with the token's URL, which names its cluster; if the token is out of date, ${SYNC_TOKEN}`,
      ),
    );
  return { findings, endpoints };
}

/**
 * Replaces the peers of a token's domain with those that its client records lead to. An open token's server records list
 * its founders for ever, although they may have left, and their addresses may belong to somebody else.
 */
export async function withPresentPeers<T extends DomainRecords>(
  found: T,
  probe: ServerProbe,
  peerProbe: ServerProbe,
): Promise<T> {
  const { peers: servers, clientRecords = [], isTokenDomain } = found;
  const hosts = new Set(clientRecords.map(getUrlHost));
  const kept = servers.filter(({ url }) => hosts.has(getUrlHost(url)));
  if (!isTokenDomain || servers.length === 0) return found;
  if (hosts.size === 0) return withoutClientRecords(found);
  const others = clientRecords.filter(
    (url) => !kept.some((peer) => getUrlHost(peer.url) === getUrlHost(url)),
  );
  // The DNS section reports targets without an address.
  const addresses = await Promise.all(others.map((url) => resolveHost(getUrlHost(url))));
  const added = others.filter((_url, at) => addresses[at]?.length !== 0);
  const records = await Promise.all(added.map((url) => queryClientRecord(url, probe)));
  const listed = records.flatMap(({ peerUrls }) => peerUrls);
  if (listed.length === 0) listed.push(...(await findPeersBehind(records, servers, peerProbe)));
  // If nobody lists their peers, they most likely use the founders' scheme and port.
  const guessed = servers
    .slice(0, 1)
    .flatMap(({ url }) => added.map((record) => url.replace(getUrlHost(url), getUrlHost(record))));
  const urls = new Set([...kept.map(({ url }) => url), ...(listed.length > 0 ? listed : guessed)]);
  return { ...found, peers: Array.from(urls, (url) => ({ name: "", url })) };
}

/** Asks the founders for the members that advertise these records' hosts, because doctor may lack a client certificate. */
async function findPeersBehind(
  records: readonly RecordFacts[],
  servers: readonly PeerAddress[],
  probe: ServerProbe,
): Promise<readonly string[]> {
  const locked = records.filter(({ isLocked }) => isLocked).flatMap(({ hosts }) => hosts);
  if (locked.length === 0) return [];
  const peers = await Promise.all(servers.map((server) => queryPeer(server, probe, false)));
  const found = peers
    .flatMap(({ answer }) => answer?.members ?? [])
    .map(async ({ clientUrls, peerUrls }) =>
      (await listHosts(clientUrls)).some((host) => locked.includes(host)) ? peerUrls : [],
    );
  return (await Promise.all(found)).flat();
}

/**
 * For the usual peer port, a token always has a client port to publish. So it withholds its records because another
 * cluster has its addresses, and doctor must not take that cluster for the token's.
 */
function withoutClientRecords<T extends DomainRecords>(found: T): T {
  const isWithheld = found.peers.every(({ url }) => url.endsWith(":2380"));
  const finding = (isWithheld ? error : warning)(
    "client_srv_missing",
    `the domain has no client SRV records, ${isWithheld ? "so another cluster has probably taken its members' addresses" : "because its token does not know the client port, or has lost its addresses to another cluster"}`,
    "run doctor with the token's URL, which says why",
  );
  const section = { ...found.section, findings: [...found.section.findings, finding] };
  return { ...found, section, peers: isWithheld ? [] : found.peers };
}
