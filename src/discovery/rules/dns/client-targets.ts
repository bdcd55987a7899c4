/** Decides where a token sends clients. The DNS records, the status and the warnings all start from here. Pure. */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Scheme } from "../cluster.ts";
import type { ClientEntry } from "../follow/client-entries.ts";
import { isLocalOnly, parseKnownUrls } from "../peer-url.ts";
import type { PublishedCluster } from "./dns-records.ts";
import { type Endpoint, parseEndpoints } from "./endpoint.ts";

export const DEFAULT_CLIENT_PORT = 2379;
const DEFAULT_PEER_PORT = 2380;

export interface ClientTarget {
  readonly id: string;
  /** The member of `PublishedCluster.members` whose host name it has. Undefined if the cluster has added it. */
  readonly listed: ReportedMember | undefined;
  /** Empty if nothing says on which port it serves clients. */
  readonly endpoints: readonly Endpoint[];
}

/** Returns the port that a peer URL suggests for clients, if there is one. */
type GuessPort = (peer: Endpoint) => number | undefined;

/** Only the first member's scheme gets server records (dns/cluster-records.ts). Undefined if DNS can express no peer URL. */
export function findServerScheme({ members }: PublishedCluster): Scheme | undefined {
  const first = members.find(({ peerUrls }) => parseEndpoints(peerUrls).length > 0);
  return first && parseEndpoints(first.peerUrls)[0]?.scheme;
}

/** @param clientPort `--dns-client-port`, if it is set. */
export function listClientTargets(
  cluster: PublishedCluster,
  clientPort: number | undefined,
): readonly ClientTarget[] {
  const { members, clients, hasReported } = cluster;
  const scheme = findServerScheme(cluster);
  const guessPort = createGuess(cluster, clientPort);
  if (clients !== undefined)
    return clients.map((entry) => {
      const listed = members.find(({ id }) => id === entry.listedId);
      return { id: entry.id, listed, endpoints: listObservedEndpoints(cluster, entry, listed, guessPort) };
    });
  const serving = hasReported ? members.filter(({ isLearner, name }) => !isLearner && name !== "") : members;
  return serving.map((member) => {
    const peers = parseEndpoints(member.peerUrls).filter((peer) => peer.scheme === scheme);
    const endpoints =
      listReportedEndpoints(member, peers) ??
      peers.map((it) => assume(cluster, it, guessPort)).filter((it) => it !== undefined);
    return { id: member.id, listed: member, endpoints };
  });
}

/**
 * A wrong guess can lead clients into another cluster on the same machines. So a new token only guesses where there is a
 * convention. Older tokens always guess, because their clients may depend on it.
 */
function createGuess(
  { members, needsConvention }: PublishedCluster,
  clientPort: number | undefined,
): GuessPort {
  const firsts = members.map(({ peerUrls }) => parseEndpoints(peerUrls)[0]).filter((it) => it !== undefined);
  const sharedHosts = new Set<string>();
  for (const [host, sharing] of Map.groupBy(firsts, (first) => first.host.toLowerCase()))
    if (usePortBelow(sharing)) sharedHosts.add(host);
  return ({ host, port }) => {
    if (sharedHosts.has(host.toLowerCase())) return port - 1;
    return clientPort ?? (needsConvention && port !== DEFAULT_PEER_PORT ? undefined : DEFAULT_CLIENT_PORT);
  };
}

/**
 * Whether a host has several members, and each leaves the port below its peer port free. They cannot all have the
 * default client port then, and by convention use that one, like etcd's 2379 and 2380. A token's page assumes the same.
 */
function usePortBelow(peers: readonly Endpoint[]): boolean {
  if (peers.length < 2) return false;
  const ports = new Set(peers.map(({ port }) => port));
  return peers.every(({ port }) => port > 1 && !ports.has(port - 1));
}

/** Returns the endpoint that follows from a peer URL and the token's settings, if any does. */
function assume({ settings }: PublishedCluster, peer: Endpoint, guessPort: GuessPort): Endpoint | undefined {
  const port = settings.clientPort ?? guessPort(peer);
  return port === undefined ? undefined : { ...peer, scheme: settings.clientScheme ?? peer.scheme, port };
}

/** A signed report's client URLs are used as they are. If other machines can use none, the peers' hosts stand in. */
function listReportedEndpoints(
  { clientUrls }: ReportedMember,
  peers: readonly Endpoint[],
): readonly Endpoint[] | undefined {
  if (clientUrls.length === 0) return undefined;
  const urls = parseKnownUrls(clientUrls);
  const remote = urls.filter((url) => !isLocalOnly(url)).map(({ text }) => text);
  // The member's own list is the key of a cache.
  const reachable = parseEndpoints(remote.length === urls.length ? clientUrls : remote);
  if (reachable.length > 0) return reachable;
  const [local] = urls;
  return local && peers.map((peer) => ({ ...peer, scheme: local.scheme, port: local.port }));
}

/** An observation only supplies the port and the scheme, and the token's settings always win. The host stays the peer's. */
function listObservedEndpoints(
  cluster: PublishedCluster,
  { peerUrls, clients, presentPort }: ClientEntry,
  listed: ReportedMember | undefined,
  guessPort: GuessPort,
): readonly Endpoint[] {
  const { clientPort, clientScheme } = cluster.settings;
  const all = parseEndpoints(peerUrls);
  const isSameHost = (a: Endpoint, b: Endpoint): boolean => a.host.toLowerCase() === b.host.toLowerCase();
  // A member on two networks may serve clients on only one of them.
  const serving = all.filter((peer) => clients.some((client) => isSameHost(client, peer)));
  return (serving.length > 0 ? serving : all).flatMap((address) => {
    // The listed URL has the host's original spelling.
    const host =
      parseEndpoints(listed?.peerUrls ?? []).find((it) => isSameHost(it, address))?.host ?? address.host;
    const peer = { ...address, host };
    const urls = serving.length > 0 ? clients.filter((client) => isSameHost(client, peer)) : clients;
    const port = clientPort ?? presentPort ?? guessPort(peer);
    const best =
      urls.find((url) => url.port === port) ??
      (clientPort === undefined
        ? (urls.find((url) => url.scheme === (clientScheme ?? peer.scheme)) ?? urls[0])
        : undefined);
    if (best === undefined) return assume(cluster, peer, guessPort) ?? [];
    return { ...peer, port: best.port, scheme: clientScheme ?? best.scheme };
  });
}
