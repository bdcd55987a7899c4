/** Decides where a token sends clients. The DNS records, the status and the warnings all start from here. Pure. */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { isMajority } from "#lib/quorum.ts";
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
  /** Whether its host name comes from its address, and not from its ID. */
  readonly hasAddressName?: boolean | undefined;
}

/** Each member is in one of these lists. Until its cluster has been observed, that is the first. */
export interface SortedTargets {
  readonly published: readonly ClientTarget[];
  /** These do not offer the scheme of the others. */
  readonly otherScheme: readonly ClientTarget[];
  readonly resting: readonly ClientTarget[];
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
  return sortClientTargets(cluster, clientPort).published;
}

export function sortClientTargets(cluster: PublishedCluster, clientPort: number | undefined): SortedTargets {
  if (cluster.clients !== undefined) return sortObservedTargets(cluster, clientPort);
  return { published: listUnobservedTargets(cluster, clientPort), otherScheme: [], resting: [] };
}

function listUnobservedTargets(
  cluster: PublishedCluster,
  clientPort: number | undefined,
): readonly ClientTarget[] {
  const { members, hasReported } = cluster;
  const scheme = findServerScheme(cluster);
  const guessPort = createGuess(cluster, clientPort);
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
 * Gives all published members one scheme. etcd's clients take both kinds of SRV record, and then use one scheme for all
 * of them, so a single member with TLS would cut off the plain clients of the others.
 */
export function sortObservedTargets(
  cluster: PublishedCluster,
  clientPort: number | undefined,
): SortedTargets {
  const { members, clients = [], resting = [] } = cluster;
  const guessPort = createGuess(cluster, clientPort);
  const toTargets = (entries: readonly ClientEntry[], scheme: Scheme | undefined): ClientTarget[] =>
    entries.map((entry) => {
      const { id, listedId, hasAddressName } = entry;
      const listed = members.find((member) => member.id === listedId);
      const all = listObservedEndpoints(cluster, entry, { listed, scheme, guessPort });
      const matching = all.filter((endpoint) => endpoint.scheme === scheme);
      return { id, listed, endpoints: matching.length > 0 ? matching : all, hasAddressName };
    });
  const first = toTargets(clients, cluster.scheme);
  const count = (wanted: Scheme | undefined): number =>
    first.filter(({ endpoints }) => endpoints[0]?.scheme === wanted).length;
  const isKept = cluster.scheme !== undefined && count(cluster.scheme) > 0;
  const scheme = isKept ? cluster.scheme : count("http") > count("https") ? "http" : "https";
  const targets = isKept ? first : toTargets(clients, scheme);
  const fits = ({ endpoints }: ClientTarget): boolean => endpoints.every((it) => it.scheme === scheme);
  return {
    published: targets.filter(fits),
    otherScheme: targets.filter((target) => !fits(target)),
    resting: toTargets(resting, scheme),
  };
}

/**
 * Returns the endpoints behind `client.DOMAIN`. A program adds one scheme and one port to that name, so they share both.
 * @param presentPort It stays while a member offers it. Otherwise, most members with an address must agree.
 */
export function selectSharedEndpoints(
  targets: readonly Pick<ClientTarget, "endpoints">[],
  presentPort: number | undefined,
): readonly Endpoint[] {
  // `flatMap` would take several times as long, for each cluster of a zone transfer.
  const all: Endpoint[] = [];
  for (const { endpoints } of targets) for (const each of endpoints) if (each.isAddress) all.push(each);
  const selectLike = ({ scheme, port }: Endpoint): Endpoint[] =>
    all.filter((other) => other.scheme === scheme && other.port === port);
  const chosen =
    all.find(({ port }) => port === presentPort) ??
    all.find((endpoint) => isMajority(selectLike(endpoint).length, all.length));
  return chosen === undefined ? [] : selectLike(chosen);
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

interface Choice {
  readonly listed: ReportedMember | undefined;
  /** The scheme to take if the member offers both. */
  readonly scheme: Scheme | undefined;
  readonly guessPort: GuessPort;
}

/**
 * Computes a member's endpoints. Trying its URLs until one answers would choose NAT addresses and load balancers. So the
 * host is the peer's unless the token says otherwise, the member supplies the port and the scheme, and the settings win.
 */
function listObservedEndpoints(
  cluster: PublishedCluster,
  { peerUrls, clients, presentPort, advertised = [], needsTls }: ClientEntry,
  { listed, scheme, guessPort }: Choice,
): readonly Endpoint[] {
  const { clientPort, clientScheme } = cluster.settings;
  if (advertised.length > 0)
    return advertised.map((url) => ({
      ...url,
      port: clientPort ?? url.port,
      scheme: clientScheme ?? url.scheme,
    }));
  const all = parseEndpoints(peerUrls);
  const isSameHost = (a: Endpoint, b: Endpoint): boolean => a.host.toLowerCase() === b.host.toLowerCase();
  // A member on two networks may serve clients on only one of them.
  const serving = all.filter((peer) => clients.some((client) => isSameHost(client, peer)));
  return (serving.length > 0 ? serving : all).flatMap((address) => {
    // The listed URL has the host's original spelling.
    const host =
      parseEndpoints(listed?.peerUrls ?? []).find((it) => isSameHost(it, address))?.host ?? address.host;
    const peer = { ...address, host };
    const own = serving.length > 0 ? clients.filter((client) => isSameHost(client, peer)) : clients;
    const matching = own.filter((url) => url.scheme === scheme);
    const urls = matching.length > 0 && clientPort === undefined ? matching : own;
    const port = clientPort ?? presentPort ?? guessPort(peer);
    const best =
      urls.find((url) => url.port === port) ??
      (clientPort === undefined
        ? (urls.find((url) => url.scheme === (clientScheme ?? peer.scheme)) ?? urls[0])
        : undefined);
    if (best !== undefined) return { ...peer, port: best.port, scheme: clientScheme ?? best.scheme };
    // `client-port` only replaces the port of a client URL, and not its scheme.
    const advertisedScheme = (own.find((url) => url.scheme === peer.scheme) ?? own[0] ?? peer).scheme;
    return assume(cluster, { ...peer, scheme: needsTls ? "https" : advertisedScheme }, guessPort) ?? [];
  });
}
