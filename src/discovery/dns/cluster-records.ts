/**
 * Builds a cluster's SRV, A, AAAA and TXT records, below its name in a zone or a domain that it owns.
 *
 * Only the first member's scheme, http or https, gets server records. Given both, etcd 3.4 uses only the https records.
 * etcd 3.5 numbers each list from 0 and mistakes two machines for one. Pure.
 */

import ipaddr from "ipaddr.js";
import { DNS_TOKEN_TTL_SECONDS, EXPIRING_TXT } from "#discovery-api/messages/protocol.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Scheme } from "../rules/cluster.ts";
import type { ClientName, PublishedCluster, RRset, Srv } from "../rules/dns-records.ts";
import { CLIENT_LABEL, HOST_LABELS_MAX, isHostLabel } from "../rules/domain-name.ts";
import { isLocalOnly, parseKnownUrls } from "../rules/peer-url.ts";
import { buildAddressSets, FORMING_TTL_SECONDS, isName, STABLE_TTL_SECONDS } from "./zone.ts";

/** Where and how a cluster is published. */
export interface Site {
  /** The token's name in a zone or the cluster's domain, in lower case. */
  readonly origin: string;
  /** Whether address records are named after the member's ID or, where possible, its name. */
  readonly labels: "id" | "name";
  /** Lower-case names that the zone reserves. */
  readonly taken: ReadonlySet<string>;
  /** The default for clusters that were created without a client port. */
  readonly clientPort: number;
}

/** Service names of etcd's clients and peers (etcd `client/pkg/srv/srv.go`). */
const SERVICES = ["_etcd-server", "_etcd-server-ssl", "_etcd-client", "_etcd-client-ssl"] as const;
/** confd looks up `_BACKEND._tcp` for both schemes, and takes the scheme from its own flag. */
const CONFD_SERVICES = ["_etcd", "_etcdv3"] as const;
const SUFFIX: Readonly<Record<Scheme, string>> = { http: "", https: "-ssl" };

/** All members get an equal share. The weight is not 0, because HAProxy would then send them nothing. */
const WEIGHT = 1;
/** A client that only knows `client.DOMAIN` has no other way to learn of a change, so that name is never cached for long. */
const CLIENT_NAME_TTL_SECONDS = 30;

/** Splits a peer URL. `new URL` would change the case of the host, and peers compare URLs as text. */
const PEER_URL = /^(https?):\/\/(?:\[([^\]]+)\]|([^[\]/:?#@]+)):(\d{1,5})\/?$/i;

interface Endpoint {
  readonly scheme: Scheme;
  readonly port: number;
  readonly host: string;
  readonly isAddress: boolean;
}

/** A member, and what the records say about it. */
interface PublishedMember {
  readonly member: ReportedMember;
  /** The name of its peer addresses. */
  readonly hostName: string;
  readonly servers: readonly Endpoint[];
  readonly clients: readonly Endpoint[];
  readonly isHealthy: boolean;
}

/** Returns the names that exist even before they have records, so that an early query never gets NXDOMAIN. */
export function listClusterNames(origin: string, srvName?: string): readonly string[] {
  return [origin, ...listSrvNames(origin, srvName).map(([name]) => name)].filter(isName);
}

/**
 * Returns each SRV name with the services that supply its records. The first service that has any records is used. A
 * wildcard cannot match part of a label, so secondaries could not answer for arbitrary suffixes, and only the token's
 * own suffix is published.
 */
function listSrvNames(origin: string, srvName: string | undefined): (readonly [string, readonly string[]])[] {
  const suffixes = srvName === undefined ? [""] : ["", `-${srvName}`];
  return [
    ...suffixes.flatMap((suffix) =>
      SERVICES.map((service) => [`${service}${suffix}._tcp.${origin}`, [service]] as const),
    ),
    ...CONFD_SERVICES.map(
      (service) => [`${service}._tcp.${origin}`, ["_etcd-client", "_etcd-client-ssl"]] as const,
    ),
  ];
}

/** Returns all records of a cluster's current members at a site. Proxies are not published. */
export function buildClusterRecords(cluster: PublishedCluster, site: Site): readonly RRset[] {
  const ttl = chooseTtl(cluster);
  const { members } = cluster;
  const summary: RRset = {
    name: site.origin,
    type: "TXT",
    ttl,
    data: [
      [
        `size=${cluster.size}`,
        `registered=${members.filter(({ isLearner }) => !isLearner).length}`,
        `sealed=${cluster.isComplete}`,
        // A member that boots from DNS only knows the domain, so this is how `quorate doctor` learns that the token expires. It
        // has no date, because extending a token does not change the zone's serial, so secondaries would keep the old date.
        ...(cluster.expires ? [EXPIRING_TXT] : []),
      ],
    ],
  };
  const published = listPublishedMembers(cluster, site);
  if (published.length === 0) return [summary];

  const services: Services = new Map(SERVICES.map((service) => [service, new Map()]));
  // Unhealthy members are given to clients only if no healthy member is left, because the report may be outdated.
  const fallback: Services = new Map(SERVICES.map((service) => [service, new Map()]));
  const addresses: RRset[] = [];
  for (const { member, hostName, servers, clients, isHealthy } of published) {
    const own = listAddresses(servers);
    const forClients = listAddresses(clients);
    const clientHostName = own.join() === forClients.join() ? hostName : formatClientHostName(member, site);
    addSrv(services, "_etcd-server", servers, hostName);
    addSrv(isHealthy ? services : fallback, "_etcd-client", clients, clientHostName);
    if (isName(hostName)) addresses.push(...buildAddressSets(hostName, ttl, own));
    if (clientHostName !== hostName && isName(clientHostName))
      addresses.push(...buildAddressSets(clientHostName, ttl, forClients));
  }
  const srv = listSrvNames(site.origin, cluster.settings.srvName).flatMap(([name, sources]): RRset[] => {
    const set = [services, fallback]
      .flatMap((all) => sources.map((service) => all.get(service)))
      .find((each) => each?.size !== 0);
    return set !== undefined && isName(name) ? [{ name, type: "SRV", ttl, data: [...set.values()] }] : [];
  });
  const shared = chooseClientName(published, site);
  if (shared.problem === undefined)
    addresses.push(
      ...buildAddressSets(shared.name, Math.min(ttl, CLIENT_NAME_TTL_SECONDS), shared.addresses),
    );
  return [summary, ...srv, ...addresses];
}

/** Returns what `client.DOMAIN` stands for at a site, or why it is not published. */
export function findClientName(cluster: PublishedCluster, site: Site): ClientName {
  return chooseClientName(listPublishedMembers(cluster, site), site);
}

/** Returns no member if none has a peer URL that DNS can express. */
function listPublishedMembers(cluster: PublishedCluster, site: Site): readonly PublishedMember[] {
  const { members, settings } = cluster;
  const peers = new Map(members.map((member) => [member, parseEndpoints(member.peerUrls)]));
  const firstEndpoints = [...peers.values()].flatMap((all) => all.slice(0, 1));
  const scheme = firstEndpoints[0]?.scheme;
  if (scheme === undefined) return [];

  const labels = chooseLabels(members, peers, site);
  const unhealthy = new Set(cluster.unhealthyIds);
  const byHost = Map.groupBy(firstEndpoints, ({ host }) => host);
  const sharedHosts = new Set(
    [...byHost].filter(([, sharing]) => usePortBelow(sharing)).map(([host]) => host),
  );
  const toClientEndpoint = (peer: Endpoint): Endpoint => ({
    ...peer,
    scheme: settings.clientScheme ?? peer.scheme,
    port: settings.clientPort ?? (sharedHosts.has(peer.host) ? peer.port - 1 : site.clientPort),
  });
  return Array.from(peers, ([member, all]) => {
    const servers = all.filter((peer) => peer.scheme === scheme);
    const isJoining = cluster.hasReported && (member.isLearner || member.name === "");
    return {
      member,
      hostName: `${labels.get(member) ?? member.id}.${site.origin}`,
      servers,
      clients: isJoining ? [] : listClientEndpoints(member, servers.map(toClientEndpoint)),
      isHealthy: !unhealthy.has(member.id),
    };
  });
}

/**
 * Collects the addresses behind the client records under one name. A program adds one scheme and one port to that name, so
 * all members must share them. The name is below the domain, because addresses at the domain itself would let a nested
 * domain capture a member's name.
 */
function chooseClientName(members: readonly PublishedMember[], { origin, taken }: Site): ClientName {
  const name = `${CLIENT_LABEL}.${origin}`;
  const endpoints = members.flatMap(({ clients }) => clients);
  const [first] = endpoints;
  if (first === undefined) return { problem: "no member is published yet" };
  if (!isName(name) || taken.has(name))
    return { problem: `${name} is too long, or belongs to a name server or zone` };
  if (members.some(({ hostName }) => hostName.toLowerCase() === name))
    return { problem: `${name} is the host name of a member` };
  const named = endpoints.find(({ isAddress }) => !isAddress);
  if (named !== undefined)
    return { problem: `a member has the host name ${named.host} instead of an IP address` };
  const { scheme, port } = first;
  if (endpoints.some((each) => each.scheme !== scheme || each.port !== port))
    return { problem: "the members do not all have the same client port and scheme" };
  const healthy = members.flatMap(({ clients, isHealthy }) => (isHealthy ? clients : []));
  const addresses = listAddresses(healthy.length > 0 ? healthy : endpoints);
  return { name, addresses, url: `${scheme}://${name}:${port}` };
}

function chooseTtl({ kind, isComplete }: PublishedCluster): number {
  if (kind === "dns") return DNS_TOKEN_TTL_SECONDS;
  return isComplete ? STABLE_TTL_SECONDS : FORMING_TTL_SECONDS;
}

/** SRV records by service, and then by host and port. */
type Services = ReadonlyMap<string, Map<string, Srv>>;

/**
 * Adds an SRV record for each distinct host and port.
 * @param addressName The target for peers that have an address instead of a name.
 */
function addSrv(services: Services, service: string, peers: readonly Endpoint[], addressName: string): void {
  for (const { scheme, host, port, isAddress } of peers) {
    const set = services.get(service + SUFFIX[scheme]);
    const target = isAddress ? addressName : host;
    const key = `${target.toLowerCase()}:${port}`;
    if (isName(target) && set?.has(key) === false)
      set.set(key, { priority: 0, weight: WEIGHT, port, target });
  }
}

/**
 * Returns the endpoints at which a member serves clients. If it has no client URL that other machines can use, the
 * hosts of its peer URLs are used instead.
 * @param assumed The endpoints that follow from its peer URLs and the token's settings.
 */
function listClientEndpoints(member: ReportedMember, assumed: readonly Endpoint[]): readonly Endpoint[] {
  const urls = parseKnownUrls(member.clientUrls);
  const reachable = parseEndpoints(urls.filter((url) => !isLocalOnly(url)).map(({ text }) => text));
  if (reachable.length > 0) return reachable;
  const [local] = urls;
  return local === undefined
    ? assumed
    : assumed.map((each) => ({ ...each, scheme: local.scheme, port: local.port }));
}

/**
 * Whether a host has several members, and each leaves the port below its peer port free. They cannot all have the
 * default client port then, and by convention use that one, like etcd's 2379 and 2380. A token's page assumes the same.
 */
function usePortBelow(peers: readonly Endpoint[]): boolean {
  const ports = new Set(peers.map(({ port }) => port));
  return peers.length > 1 && peers.every(({ port }) => port > 1 && !ports.has(port - 1));
}

/** The name for a member's client addresses, if they differ from its peer addresses. */
function formatClientHostName({ id }: ReportedMember, { origin }: Site): string {
  return `${id}-client.${origin}`;
}

function listAddresses(peers: readonly Endpoint[]): string[] {
  return [...new Set(peers.filter((peer) => peer.isAddress).map((peer) => peer.host))];
}

/**
 * Selects the members whose names can label their address records. A name must be a valid host label. Ignoring case, it
 * must also differ from all IDs, reserved names, advertised hosts and earlier members' names.
 */
function chooseLabels(
  members: readonly ReportedMember[],
  peers: ReadonlyMap<ReportedMember, readonly Endpoint[]>,
  site: Site,
): ReadonlyMap<ReportedMember, string> {
  const labels = new Map<ReportedMember, string>();
  if (site.labels === "id") return labels;
  const used = new Set([
    ...site.taken,
    ...members.flatMap((member) => [`${member.id}.${site.origin}`, formatClientHostName(member, site)]),
  ]);
  const clients = members.map((member) => parseEndpoints(member.clientUrls));
  for (const peer of [...peers.values(), ...clients].flat())
    if (!peer.isAddress) used.add(peer.host.toLowerCase());
  for (const member of members) {
    const name = `${member.name}.${site.origin}`.toLowerCase();
    if (!isHostLabel(member.name) || used.has(name)) continue;
    used.add(name);
    labels.set(member, member.name);
  }
  return labels;
}

/** Parses the URLs, and skips those that DNS cannot express. */
function parseEndpoints(urls: readonly string[]): readonly Endpoint[] {
  return urls.flatMap((url): Endpoint[] => {
    const [, scheme, v6, host = "", port] = PEER_URL.exec(url) ?? [];
    if (scheme === undefined) return [];
    const rest = { scheme: scheme.toLowerCase() === "https" ? "https" : "http", port: Number(port) } as const;
    if (rest.port < 1 || rest.port > 65_535) return [];
    if (v6 !== undefined) {
      // An address with a zone (`fe80::1%eth0`) means nothing on another machine.
      if (v6.includes("%") || !ipaddr.IPv6.isValid(v6)) return [];
      return [{ ...rest, host: ipaddr.process(v6).toString(), isAddress: true }];
    }
    // Test the pattern first, because ipaddr.js builds an error with a stack trace for a host name, which is slow.
    if (/^[\d.]+$/.test(host) && ipaddr.IPv4.isValidFourPartDecimal(host))
      return [{ ...rest, host, isAddress: true }];
    const name = host.replace(/\.$/, "");
    return name.split(".").length <= HOST_LABELS_MAX ? [{ ...rest, host: name, isAddress: false }] : [];
  });
}
