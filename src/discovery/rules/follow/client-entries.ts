/** Selects the members that an observed token gives to clients, and the client URLs that say something about them. Pure. */
import type { ObservedCondition } from "#discovery-api/messages/token-status.ts";
import { isLocalHost } from "#lib/local-host.ts";
import { isMajority } from "#lib/quorum.ts";
import { listCurrentMembers } from "../current-members.ts";
import { isInOwnDomain } from "../dns/dns-token.ts";
import { type Endpoint, parseEndpoints } from "../dns/endpoint.ts";
import { isFrozen, listMembers } from "./condition.ts";
import { type Followed, type KnownMember, listAddresses } from "./known-members.ts";

/** A member that belongs in the client records. It has no version or time, so it only changes if DNS may change. */
export interface ClientEntry {
  readonly id: string;
  /** The ID of the token's own member whose host name it has. */
  readonly listedId: string | undefined;
  /** Clients are sent to the hosts of these URLs. */
  readonly peerUrls: readonly string[];
  /** The client URLs that lead to those hosts. */
  readonly clients: readonly Endpoint[];
  readonly presentPort: number | undefined;
  /** With `client-host=advertised`, its client URLs that other machines can use. They replace the two lists above. */
  readonly advertised?: readonly Endpoint[] | undefined;
  /** Set if it only advertises https. */
  readonly needsTls?: true | undefined;
  /** Set if it has no listed name, and is named after its address instead of its ID. */
  readonly hasAddressName?: true | undefined;
}

export interface ClientEntries {
  readonly clients: readonly ClientEntry[];
  /** The voters that are left out until they serve again. They keep their host names. */
  readonly resting: readonly ClientEntry[];
}

/** Returns undefined if the token has no observation, and so gives clients the members that it lists. */
export function listClientEntries(cluster: Followed): ClientEntries | undefined {
  const { observation } = cluster;
  if (observation === undefined) return undefined;
  const voters = observation.state === "superseded" ? [] : listMembers(cluster).filter((it) => it.isVoter);
  const select = (...wanted: ObservedCondition[]): KnownMember[] =>
    voters.filter(({ condition }) => wanted.includes(condition));
  // A DNS token may still list a member that has been removed, and whose address another cluster has taken.
  const isMatched = observation.members.length > 0 && observation.unlistedCount === undefined;
  const removed = select("stranger").filter(({ observed }) => isMatched && observed === undefined);
  // Without a majority, it may be the service that is cut off. And if nobody looks, nobody would notice a return.
  const isSure =
    observation.state === "seen" &&
    !isFrozen(cluster) &&
    isMajority(select("answers").length, voters.length - select("absent").length - removed.length);
  const toEntries = (members: readonly KnownMember[]): ClientEntry[] =>
    members.map((member) => toClientEntry(cluster, member));
  return {
    clients: toEntries(
      isSure ? select("answers", "unknown") : select("answers", "unknown", "down", "failing"),
    ),
    resting: toEntries(isSure ? select("down", "failing") : []),
  };
}

export function toClientEntry(cluster: Followed, member: KnownMember): ClientEntry {
  const { listed, observed, addresses } = member;
  const all = parseEndpoints(observed?.clientUrls ?? []);
  return {
    id: observed?.id ?? listed?.id ?? "",
    listedId: listed?.id,
    peerUrls: addresses,
    clients: listOwnClients(cluster, member),
    presentPort: observed?.presentPort,
    advertised: cluster.settings.clientHost === "advertised" ? listRemoteClients(cluster, member) : undefined,
    needsTls: (all.length > 0 && all.every(({ scheme }) => scheme === "https")) || undefined,
    hasAddressName: listed === undefined ? observed?.hasAddressName : undefined,
  };
}

/** Returns the client URLs that a member advertises to other machines. */
export function listRemoteClients(cluster: Followed, { observed }: KnownMember): readonly Endpoint[] {
  const urls = listAddresses(cluster, listCurrentMembers(cluster), observed?.clientUrls ?? []);
  return parseEndpoints(urls).filter(({ host }) => !isLocalHost(host));
}

/**
 * Returns a member's client URLs on its peer hosts. Behind NAT or in a container, it advertises another host, whose port
 * says nothing about the peer host's. A URL on localhost or 0.0.0.0 counts, unless it is an extra port for local clients.
 */
export function listOwnClients(cluster: Followed, { observed, addresses }: KnownMember): readonly Endpoint[] {
  const all = parseEndpoints(observed?.clientUrls ?? []);
  const hosts = parseEndpoints([...addresses, ...(observed?.peerUrls ?? [])]).map(({ host }) =>
    host.toLowerCase(),
  );
  const own = all.filter(
    ({ host }) => hosts.includes(host.toLowerCase()) || isInOwnDomain(cluster, host.toLowerCase()),
  );
  if (own.length > 0) return own;
  if (observed?.aliasUrls !== undefined) return parseEndpoints(observed.aliasUrls);
  const remotePorts = all.filter((url) => !isLocalHost(url.host)).map(({ port }) => port);
  return all.filter(
    (url) => isLocalHost(url.host) && (remotePorts.length === 0 || remotePorts.includes(url.port)),
  );
}

/** Returns the port that the records have had, if the member now advertises it among several. */
export function findPresentPort(
  cluster: Followed,
  before: KnownMember | undefined,
  after: KnownMember,
): number | undefined {
  const listPorts = (member: KnownMember): number[] => [
    ...new Set(listOwnClients(cluster, member).map(({ port }) => port)),
  ];
  if (before === undefined || (after.observed?.clientUrls.length ?? 0) < 2) return undefined;
  const ports = listPorts(after);
  const earlier = listPorts(before);
  const present = before.observed?.presentPort ?? (earlier.length === 1 ? earlier[0] : undefined);
  return ports.length > 1 ? ports.find((port) => port === present) : undefined;
}
