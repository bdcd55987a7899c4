/** Selects the members that an observed token gives to clients, and the client URLs that say something about them. Pure. */
import { isLocalHost } from "#lib/local-host.ts";
import { isInOwnDomain } from "../dns/dns-token.ts";
import { type Endpoint, parseEndpoints } from "../dns/endpoint.ts";
import { getObservedCondition } from "./condition.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";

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
}

/** Returns undefined if the token has no observation, and so gives clients the members that it lists. */
export function listClientEntries(cluster: Followed): readonly ClientEntry[] | undefined {
  const { observation } = cluster;
  if (observation === undefined) return undefined;
  return listKnownMembers(cluster).flatMap((member) => {
    const condition = getObservedCondition(observation, member);
    // Without a majority, it may be the service that is cut off.
    const isUsable =
      condition === "down" ? observation.state !== "seen" : ["answers", "unknown"].includes(condition);
    return member.isVoter && isUsable ? toClientEntry(cluster, member) : [];
  });
}

export function toClientEntry(cluster: Followed, member: KnownMember): ClientEntry {
  const { listed, observed, addresses } = member;
  const id = observed?.id ?? listed?.id ?? "";
  const clients = listOwnClients(cluster, member);
  return { id, listedId: listed?.id, peerUrls: addresses, clients, presentPort: observed?.presentPort };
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
