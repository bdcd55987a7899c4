/** Finds the zone that holds a domain's SRV records, and queries each of its name servers directly. */
import type { Resolver } from "node:dns/promises";
import { Packet, type Resource } from "dns2";
import ipaddr from "ipaddr.js";
import type { NameServer, ObservedZone } from "../assess/zone.ts";
import { queryServer } from "../dns-query.ts";
import { resolveHost } from "../resolve-host.ts";

export interface ZoneQuery {
  /** The names of the SRV records, by the scheme of their members. */
  readonly names: Readonly<Record<"https" | "http", string>>;
  readonly resolver: Resolver;
  /** The time limit for each query to a name server. */
  readonly timeoutMs: number;
}

/** A zone and its servers' names, each with its glue addresses. */
interface Delegation {
  readonly name: string;
  readonly servers: ReadonlyMap<string, readonly string[]>;
}

type QueriedServer = NameServer & { readonly referral?: Delegation };

const { TYPE, RCODE } = Packet;
/** The most name server addresses that are queried. The root zone has 13 servers with two addresses each. */
const SERVER_ADDRESSES_MAX = 26;
/** The most SRV targets whose addresses are compared. */
const TARGETS_MAX = 16;

const canonicalize = (name: string): string => name.toLowerCase().replace(/\.$/, "");
const isWithin = (name: string, zone: string): boolean => `.${canonicalize(name)}`.endsWith(`.${zone}`);

/**
 * Queries the name servers of the domain's zone. Returns undefined if the resolver knows no name servers for the domain
 * or any domain above it.
 */
export async function queryZone(domain: string, question: ZoneQuery): Promise<ObservedZone | undefined> {
  const [closest, above] = await findEnclosingZones(domain, question.resolver);
  if (closest === undefined) return undefined;
  const referral =
    above &&
    (await queryZoneServers(above, question)).find((each) => each.referral?.name === closest.name)?.referral;
  // If the parent delegates to entirely different servers, it describes the public side of a private zone, so ignore
  // it.
  const isDelegated = [...(referral?.servers.keys() ?? [])].some((name) => closest.servers.has(name));
  let parent = isDelegated ? above?.name : undefined;
  let zone = isDelegated
    ? { ...closest, servers: new Map([...closest.servers, ...(referral?.servers ?? [])]) }
    : closest;
  // The resolver cannot name the servers of a broken or new zone, but the parent zone can, so follow its referrals. The
  // loop ends because each referral leads further down.
  for (;;) {
    const servers = await queryZoneServers(zone, question);
    const next = servers.find((each) => each.referral !== undefined)?.referral;
    if (next === undefined) return { name: zone.name, parent, servers };
    parent = zone.name;
    zone = next;
  }
}

/** Returns the zones that contain the domain, the closest first. */
async function findEnclosingZones(domain: string, resolver: Resolver): Promise<readonly Delegation[]> {
  const names = canonicalize(domain)
    .split(".")
    .map((_label, at, labels) => labels.slice(at).join("."));
  const zones = await Promise.all(
    names.map(async (name) => {
      const hosts = await resolver.resolveNs(name).catch(() => []);
      return { name, servers: new Map(hosts.map((host) => [canonicalize(host), []])) };
    }),
  );
  return zones.filter(({ servers }) => servers.size > 0);
}

async function queryZoneServers(zone: Delegation, question: ZoneQuery): Promise<readonly QueriedServer[]> {
  const servers = await Promise.all(
    [...zone.servers]
      .slice(0, SERVER_ADDRESSES_MAX)
      .toSorted(([a], [b]) => a.localeCompare(b))
      .map(async ([name, glue]) => {
        const addresses = glue.length > 0 ? glue : await resolveHost(name);
        return (addresses.length > 0 ? addresses : [""]).map((address) => ({ name, address }));
      }),
  );
  return Promise.all(
    servers
      .flat()
      .slice(0, SERVER_ADDRESSES_MAX)
      .map((server) => queryZoneServer(server, zone.name, question)),
  );
}

async function queryZoneServer(
  server: Pick<NameServer, "name" | "address">,
  zone: string,
  { names, timeoutMs }: ZoneQuery,
): Promise<QueriedServer> {
  const withProblem = (problem: NameServer["problem"]): QueriedServer => ({
    ...server,
    problem,
    urls: [],
    addresses: new Map(),
  });
  if (server.address === "") return withProblem("has no address");
  const query = (name: string, type: "SRV" | "A" | "AAAA"): Promise<Packet | undefined> =>
    queryServer(server.address, canonicalize(name), type, timeoutMs);
  const [https, http] = await Promise.all([query(names.https, "SRV"), query(names.http, "SRV")]);
  if (https === undefined || http === undefined) return withProblem("does not answer");
  if (!hasAuthority(https) || !hasAuthority(http)) {
    const referral = findReferral(http, zone, names.http);
    return {
      ...withProblem(
        http.header.rcode === RCODE.REFUSED ? "refuses the query" : "is not authoritative for the zone",
      ),
      ...(referral && { referral }),
    };
  }
  const records = Object.entries({ https, http }).flatMap(([scheme, { answers }]) =>
    answers
      .filter(({ type }) => type === TYPE.SRV)
      .map(({ target = "", port }) => ({ host: canonicalize(target), scheme, port })),
  );
  const hosts = [...new Set(records.map(({ host }) => host))]
    .filter((host) => isWithin(host, zone))
    .toSorted()
    .slice(0, TARGETS_MAX);
  const addresses = await Promise.all(
    hosts.map(async (host) => {
      const answers = await Promise.all([query(host, "A"), query(host, "AAAA")]);
      const found = answers.every(hasAuthority)
        ? listAddresses(answers.flatMap((each) => each?.answers ?? []))
        : [];
      return [host, found] as const;
    }),
  );
  return {
    ...server,
    problem: undefined,
    urls: records.map(({ scheme, host, port }) => `${scheme}://${host}:${port}`).toSorted(),
    addresses: new Map(addresses.filter(([, found]) => found.length > 0)),
  };
}

/** Whether a DNS answer is authoritative. An authoritative NXDOMAIN also counts. */
export const hasAuthority = (answer: Packet | undefined): boolean =>
  answer?.header.aa === 1 &&
  (answer.header.rcode === RCODE.NOERROR || answer.header.rcode === RCODE.NXDOMAIN);

const listAddresses = (records: readonly Resource[]): readonly string[] =>
  records
    .flatMap(({ address = "" }) => (ipaddr.isValid(address) ? ipaddr.parse(address).toString() : []))
    .toSorted();

function findReferral(
  { authorities, additionals }: Packet,
  zone: string,
  queriedName: string,
): Delegation | undefined {
  const records = authorities.filter(({ type }) => type === TYPE.NS);
  const name = canonicalize(records[0]?.name ?? "");
  if (name.length <= zone.length || !isWithin(queriedName, name)) return undefined;
  const hosts = records.map(({ ns = "" }) => canonicalize(ns));
  return {
    name,
    servers: new Map(
      hosts.map((host) => [
        host,
        listAddresses(additionals.filter((each) => canonicalize(each.name ?? "") === host)),
      ]),
    ),
  };
}
