/**
 * Builds a cluster's SRV, A, AAAA and TXT records, below `TOKEN.ZONE` or a domain that it owns.
 *
 * Only the first member's scheme, http or https, gets SRV records. Given both, etcd 3.4 uses only the https records.
 * etcd 3.5 numbers each list from 0 and mistakes two machines for one.
 */
import ipaddr from "ipaddr.js";
import { type Cluster, isSealed, type Member, type Scheme, votersOf } from "../cluster.ts";
import { isHostLabel } from "../domain-name.ts";
import { isName } from "./name.ts";
import type { RRset, Srv } from "./records.ts";
import { addressSets, FORMING_TTL_SECONDS, STABLE_TTL_SECONDS } from "./zone.ts";

/** Where and how a cluster is published. */
export interface Site {
  /** `TOKEN.ZONE` or the cluster's domain, in lower case. */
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
const SUFFIX: Readonly<Record<Scheme, string>> = { http: "", https: "-ssl" };

/** `new URL` would change the case of the host, and peers compare URLs as text. */
const PEER_URL = /^(https?):\/\/(?:\[([^\]]+)\]|([^[\]/:?#@]+)):(\d{1,5})\/?$/i;

interface Peer {
  readonly scheme: Scheme;
  readonly port: number;
  readonly host: string;
  readonly isAddress: boolean;
}

/** Returns the names that exist even before they have records, so that an early query never gets NXDOMAIN. */
export function clusterNames(origin: string): readonly string[] {
  return [origin, ...SERVICES.map((service) => `${service}._tcp.${origin}`)].filter(isName);
}

/** Returns all records of a cluster at a site. Proxies are not published. */
export function clusterRecords(cluster: Cluster, site: Site): readonly RRset[] {
  const ttl = isSealed(cluster) ? STABLE_TTL_SECONDS : FORMING_TTL_SECONDS;
  const voters = votersOf(cluster);
  const peers = new Map(voters.map((member) => [member, peersOf(member)]));
  const scheme = [...peers.values()].flat()[0]?.scheme;
  const summary: RRset = {
    name: site.origin,
    type: "TXT",
    ttl,
    data: [[`size=${cluster.size}`, `registered=${voters.length}`, `sealed=${isSealed(cluster)}`]],
  };
  if (scheme === undefined) return [summary];

  const labels = labelsOf(voters, peers, site);
  const servers = new Map<string, Srv>();
  const clients = new Map<string, Srv>();
  const addresses: RRset[] = [];
  for (const [member, all] of peers) {
    const published = all.filter((peer) => peer.scheme === scheme);
    const ownName = `${labels.get(member) ?? member.id}.${site.origin}`;
    for (const peer of published) {
      const target = peer.isAddress ? ownName : peer.host;
      if (!isName(target)) continue;
      addSrv(servers, target, peer.port);
      addSrv(clients, target, cluster.clientPort ?? site.clientPort);
    }
    const own = published.filter((peer) => peer.isAddress).map((peer) => peer.host);
    if (isName(ownName)) addresses.push(...addressSets(ownName, ttl, own));
  }
  const srv = (service: string, set: ReadonlyMap<string, Srv>): RRset[] => {
    const name = `${service}${SUFFIX[scheme]}._tcp.${site.origin}`;
    return set.size > 0 && isName(name) ? [{ name, type: "SRV", ttl, data: [...set.values()] }] : [];
  };
  return [summary, ...srv("_etcd-server", servers), ...srv("_etcd-client", clients), ...addresses];
}

/** Adds a record unless its host and port are already present. */
function addSrv(set: Map<string, Srv>, target: string, port: number): void {
  const key = `${target.toLowerCase()}:${port}`;
  if (!set.has(key)) set.set(key, { priority: 0, weight: 0, port, target });
}

/**
 * Selects the members whose names can label their address records. A name must be a valid host label. Ignoring case, it
 * must also differ from all IDs, reserved names, advertised hosts and earlier members' names.
 */
function labelsOf(
  voters: readonly Member[],
  peers: ReadonlyMap<Member, readonly Peer[]>,
  site: Site,
): ReadonlyMap<Member, string> {
  const labels = new Map<Member, string>();
  if (site.labels === "id") return labels;
  const used = new Set([...site.taken, ...voters.map((member) => `${member.id}.${site.origin}`)]);
  for (const peer of [...peers.values()].flat()) if (!peer.isAddress) used.add(peer.host.toLowerCase());
  for (const member of voters) {
    const name = `${member.name}.${site.origin}`.toLowerCase();
    if (!isHostLabel(member.name) || used.has(name)) continue;
    used.add(name);
    labels.set(member, member.name);
  }
  return labels;
}

/** The peer URLs of a member that DNS can express. */
function peersOf(member: Member): readonly Peer[] {
  return member.peerUrls.flatMap((url): Peer[] => {
    const [, scheme, v6, host = "", port] = PEER_URL.exec(url) ?? [];
    if (scheme === undefined) return [];
    const rest = { scheme: scheme.toLowerCase() === "https" ? "https" : "http", port: Number(port) } as const;
    if (rest.port < 1 || rest.port > 65_535) return [];
    if (v6 !== undefined) {
      // An address with a zone (`fe80::1%eth0`) means nothing on another machine.
      if (v6.includes("%") || !ipaddr.IPv6.isValid(v6)) return [];
      return [{ ...rest, host: ipaddr.process(v6).toString(), isAddress: true }];
    }
    // For a host name, ipaddr.js builds an error with a stack trace, which is slow.
    if (/^[\d.]+$/.test(host) && ipaddr.IPv4.isValidFourPartDecimal(host))
      return [{ ...rest, host, isAddress: true }];
    return [{ ...rest, host: host.replace(/\.$/, ""), isAddress: false }];
  });
}
