/**
 * Builds a cluster's SRV, A, AAAA and TXT records, below its name in a zone or a domain that it owns.
 *
 * Only the first member's scheme, http or https, gets server records. Given both, etcd 3.4 uses only the https records.
 * etcd 3.5 numbers each list from 0 and mistakes two machines for one. Pure.
 */

import { DNS_TOKEN_TTL_SECONDS, EXPIRING_TXT } from "#discovery-api/messages/protocol.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Scheme } from "../rules/cluster.ts";
import {
  type ClientTarget,
  findServerScheme,
  selectSharedEndpoints,
  sortClientTargets,
} from "../rules/dns/client-targets.ts";
import type { ClientName, PublishedCluster, RRset, Srv } from "../rules/dns/dns-records.ts";
import { CLIENT_LABEL, DOMAIN_LENGTH_MAX, isHostLabel } from "../rules/dns/domain-name.ts";
import { type Endpoint, parseEndpoints } from "../rules/dns/endpoint.ts";
import { buildAddressSets, FORMING_TTL_SECONDS, isName, STABLE_TTL_SECONDS } from "./zone.ts";

/** Where and how a cluster is published. */
export interface Site {
  /** The token's name in a zone or the cluster's domain, in lower case. */
  readonly origin: string;
  /** Whether address records are named after the member's ID or, where possible, its name. */
  readonly labels: "id" | "name";
  /** Lower-case names that the zone reserves. */
  readonly taken: ReadonlySet<string>;
  /** `--dns-client-port`, if it is set. */
  readonly clientPort: number | undefined;
}

/** Service names of etcd's clients and peers (etcd `client/pkg/srv/srv.go`). */
const SERVICES = ["_etcd-server", "_etcd-server-ssl", "_etcd-client", "_etcd-client-ssl"] as const;
/** confd looks up `_BACKEND._tcp` for both schemes, and takes the scheme from its own flag. */
const CONFD_SERVICES = ["_etcd", "_etcdv3"] as const;
const SUFFIX: Readonly<Record<Scheme, string>> = { http: "", https: "-ssl" };

/** All members get an equal share. The weight is not 0, because HAProxy would then send them nothing. */
const WEIGHT = 1;
/** A client has no other way to learn that a member has gone, so what it reads is never cached for long. */
const CLIENT_TTL_SECONDS = 30;

/** A member that the token lists. Nothing that the service observes has any effect on it. */
interface Server {
  readonly member: ReportedMember;
  /** The name of its peer addresses. */
  readonly hostName: string;
  readonly peers: readonly Endpoint[];
  /** The distinct IP addresses among `peers`. */
  readonly addresses: readonly string[];
}

/** A member as clients get it. */
interface Client {
  /** The name of its client addresses. */
  readonly hostName: string;
  /** False if that is a server's name, which has the same addresses. */
  readonly hasOwnName: boolean;
  readonly endpoints: readonly Endpoint[];
  readonly isHealthy: boolean;
  /** False if it only keeps its host name. */
  readonly isOffered: boolean;
}

/** Returns the names that exist even before they have records, so that an early query never gets NXDOMAIN. */
export function listClusterNames(origin: string, srvName?: string): readonly string[] {
  if (!isName(origin)) return [];
  const names = listSrvPrefixes(srvName).map(({ prefix }) => prefix + origin);
  return [origin, ...names.filter((name) => name.length <= DOMAIN_LENGTH_MAX)];
}

/** The start of an SRV name, with the services that supply its records. The first service that has any records is used. */
interface SrvPrefix {
  readonly prefix: string;
  readonly sources: readonly string[];
}

const PLAIN_PREFIXES = buildSrvPrefixes([""]);

/**
 * A wildcard cannot match part of a label, so secondaries could not answer for arbitrary suffixes, and only the token's
 * own suffix is published.
 */
function listSrvPrefixes(srvName: string | undefined): readonly SrvPrefix[] {
  return srvName === undefined ? PLAIN_PREFIXES : buildSrvPrefixes(["", `-${srvName}`]);
}

function buildSrvPrefixes(suffixes: readonly string[]): readonly SrvPrefix[] {
  return [
    ...suffixes.flatMap((suffix) =>
      SERVICES.map((service) => ({ prefix: `${service}${suffix}._tcp.`, sources: [service] })),
    ),
    ...CONFD_SERVICES.map((service) => ({
      prefix: `${service}._tcp.`,
      sources: ["_etcd-client", "_etcd-client-ssl"],
    })),
  ].filter(({ prefix }) => isName(prefix.slice(0, -1)));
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
  const servers = listServers(cluster, site);
  if (servers.length === 0) return [summary];

  const clients = listClients(cluster, servers, site);
  // A signed token's records only change with a report.
  const clientTtl = cluster.kind === "signed" ? ttl : Math.min(ttl, CLIENT_TTL_SECONDS);
  const services: Services = new Map();
  // Unhealthy members are given to clients only if no healthy member is left, because the report may be outdated.
  const fallback: Services = new Map();
  const addresses: RRset[] = [];
  for (const { hostName, peers, addresses: own } of servers) {
    // etcd takes these records for the whole cluster, so it would found a smaller one from a part of the list.
    if (cluster.isComplete) addSrv(services, "_etcd-server", peers, hostName);
    if (isName(hostName)) addresses.push(...buildAddressSets(hostName, ttl, own));
  }
  for (const { hostName, hasOwnName, endpoints, isHealthy, isOffered } of clients) {
    if (isOffered) addSrv(isHealthy ? services : fallback, "_etcd-client", endpoints, hostName);
    if (hasOwnName && isName(hostName))
      addresses.push(...buildAddressSets(hostName, clientTtl, listAddresses(endpoints)));
  }
  const srv: RRset[] = [];
  for (const { prefix, sources } of listSrvPrefixes(cluster.settings.srvName)) {
    const set = findSrvSet(services, sources) ?? findSrvSet(fallback, sources);
    const name = prefix + site.origin;
    if (set === undefined || !isName(name)) continue;
    srv.push({
      name,
      type: "SRV",
      ttl: prefix.startsWith("_etcd-server") ? ttl : clientTtl,
      data: [...set.values()],
    });
  }
  const shared = chooseClientName(cluster, servers, clients, site);
  if (shared.problem === undefined)
    addresses.push(...buildAddressSets(shared.name, Math.min(ttl, CLIENT_TTL_SECONDS), shared.addresses));
  return [summary, ...srv, ...addresses];
}

/** Returns what `client.DOMAIN` stands for at a site, or why it is not published. */
export function findClientName(cluster: PublishedCluster, site: Site): ClientName {
  const servers = listServers(cluster, site);
  return chooseClientName(cluster, servers, listClients(cluster, servers, site), site);
}

/** Returns no member if none has a peer URL that DNS can express. */
function listServers(cluster: PublishedCluster, site: Site): readonly Server[] {
  const scheme = findServerScheme(cluster);
  if (scheme === undefined) return [];
  const labels = chooseLabels(cluster.members, site);
  return cluster.members.map((member) => {
    const peers = parseEndpoints(member.peerUrls).filter((peer) => peer.scheme === scheme);
    const hostName = `${labels.get(member) ?? member.id}.${site.origin}`;
    return { member, hostName, peers, addresses: listAddresses(peers) };
  });
}

/** A member that has other addresses than its server's name gets a name of its own, so that the server's never changes. */
function listClients(cluster: PublishedCluster, servers: readonly Server[], site: Site): readonly Client[] {
  const byMember = new Map(servers.map((server) => [server.member, server]));
  const unhealthy = new Set(cluster.unhealthyIds);
  /** The addresses of each host name so far. */
  let used: Map<string, string> | undefined;
  const clients: Client[] = [];
  const add = ({ id, listed, endpoints, hasAddressName }: ClientTarget, isOffered: boolean): void => {
    const server = listed && byMember.get(listed);
    const addresses = listAddresses(endpoints).join();
    const common = { endpoints, isHealthy: !unhealthy.has(id), isOffered };
    if (server !== undefined && server.addresses.join() === addresses)
      return void clients.push({ hostName: server.hostName, hasOwnName: false, ...common });
    used ??= new Map(servers.map((it) => [it.hostName.toLowerCase(), it.addresses.join()]));
    const labels = [
      ...(hasAddressName ? listAddresses(endpoints).slice(0, 1).map(toAddressLabel) : []),
      ...(server === undefined ? [id] : []),
    ];
    const names = [...labels.map((label) => `${label}.${site.origin}`), formatClientHostName(id, site)];
    // Members on one machine share its name, and a listed member may be called `ip-10-9-0-21` too.
    const hostName = names.find(
      (name) => !site.taken.has(name) && (used?.get(name) ?? addresses) === addresses,
    );
    if (hostName === undefined) return;
    clients.push({ hostName, hasOwnName: !used.has(hostName), ...common });
    used.set(hostName, addresses);
  };
  const { published, otherScheme, resting } = sortClientTargets(cluster, site.clientPort);
  for (const target of published) add(target, true);
  for (const target of [...otherScheme, ...resting]) add(target, false);
  return clients;
}

/** A member's replacement on the same machine has another ID, but keeps this label. A label cannot end with a hyphen. */
function toAddressLabel(address: string): string {
  return `ip-${address.replace(/:$/, ":0").replaceAll(/[.:]/g, "-")}`;
}

/**
 * Collects the addresses behind the client records under one name. The name is below the domain, because addresses at the
 * domain itself would let a nested domain capture a member's name.
 */
function chooseClientName(
  cluster: PublishedCluster,
  servers: readonly Server[],
  clients: readonly Client[],
  { origin, taken }: Site,
): ClientName {
  const name = `${CLIENT_LABEL}.${origin}`;
  const offered = clients.filter(({ isOffered, endpoints }) => isOffered && endpoints.length > 0);
  const [first] = offered[0]?.endpoints ?? [];
  if (first === undefined) return { problem: "no member is published yet" };
  if (!isName(name) || taken.has(name))
    return { problem: `${name} is too long, or belongs to a name server or zone` };
  if (servers.some(({ hostName }) => hostName.length === name.length && hostName.toLowerCase() === name))
    return { problem: `${name} is the host name of a member` };
  const shared = selectSharedEndpoints(offered, cluster.port);
  const [chosen] = shared;
  if (chosen === undefined)
    return offered.some(({ endpoints }) => endpoints.some(({ isAddress }) => isAddress))
      ? { problem: "the members do not all have the same client port and scheme" }
      : { problem: `a member has the host name ${first.host} instead of an IP address` };
  const healthy = shared.filter((it) =>
    offered.some(({ isHealthy, endpoints }) => isHealthy && endpoints.includes(it)),
  );
  const addresses = listAddresses(healthy.length > 0 ? healthy : shared);
  return { name, addresses, url: `${chosen.scheme}://${name}:${chosen.port}` };
}

function chooseTtl({ kind, isComplete }: PublishedCluster): number {
  if (kind === "dns") return DNS_TOKEN_TTL_SECONDS;
  return isComplete ? STABLE_TTL_SECONDS : FORMING_TTL_SECONDS;
}

/** SRV records by service, and then by host and port. A service without records is absent. */
type Services = Map<string, Map<string, Srv>>;

function findSrvSet(services: Services, sources: readonly string[]): ReadonlyMap<string, Srv> | undefined {
  return services.get(sources.find((service) => services.has(service)) ?? "");
}

/**
 * Adds an SRV record for each distinct host and port.
 * @param addressName The target for peers that have an address instead of a name.
 */
function addSrv(services: Services, service: string, peers: readonly Endpoint[], addressName: string): void {
  for (const { scheme, host, port, isAddress } of peers) {
    const target = isAddress ? addressName : host;
    if (!isName(target)) continue;
    const set = services.getOrInsertComputed(service + SUFFIX[scheme], () => new Map());
    set.getOrInsert(`${target.toLowerCase()}:${port}`, { priority: 0, weight: WEIGHT, port, target });
  }
}

/** The name for a member's client addresses, if they differ from its peer addresses. */
function formatClientHostName(id: string, { origin }: Site): string {
  return `${id}-client.${origin}`;
}

function listAddresses(peers: readonly Endpoint[]): string[] {
  const addresses = peers.filter((peer) => peer.isAddress).map((peer) => peer.host);
  return addresses.length > 1 ? [...new Set(addresses)] : addresses;
}

/**
 * Selects the members whose names can label their address records. A name must be a valid host label. Ignoring case, it
 * must also differ from all IDs, reserved names, advertised hosts and earlier members' names.
 */
function chooseLabels(members: readonly ReportedMember[], site: Site): ReadonlyMap<ReportedMember, string> {
  const labels = new Map<ReportedMember, string>();
  if (site.labels === "id") return labels;
  const used = new Set([
    ...site.taken,
    ...members.flatMap((member) => [`${member.id}.${site.origin}`, formatClientHostName(member.id, site)]),
  ]);
  for (const peer of members.flatMap(({ peerUrls, clientUrls }) =>
    [peerUrls, clientUrls].flatMap(parseEndpoints),
  ))
    if (!peer.isAddress) used.add(peer.host.toLowerCase());
  for (const member of members) {
    const name = `${member.name}.${site.origin}`.toLowerCase();
    if (!isHostLabel(member.name) || used.has(name)) continue;
    used.add(name);
    labels.set(member, member.name);
  }
  return labels;
}
