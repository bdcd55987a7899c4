/** Finds the zone that holds a domain's SRV records, and queries each of its name servers directly. */
import type { Resolver } from "node:dns/promises";
import { Packet, type Resource } from "dns2";
import ipaddr from "ipaddr.js";
import { addressesOf, queryServer } from "../dns-query.ts";
import type { NameServer, ObservedZone } from "../judge/zone.ts";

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

const canonical = (name: string): string => name.toLowerCase().replace(/\.$/, "");
const isWithin = (name: string, zone: string): boolean => `.${canonical(name)}`.endsWith(`.${zone}`);

/**
 * Queries the name servers of the domain's zone. Returns undefined if the resolver knows no name servers for the domain
 * or any domain above it.
 */
export async function askZone(domain: string, question: ZoneQuery): Promise<ObservedZone | undefined> {
  const [closest, above] = await enclosingZones(domain, question.resolver);
  if (closest === undefined) return undefined;
  const referral =
    above &&
    (await askServers(above, question)).find((each) => each.referral?.name === closest.name)?.referral;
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
    const servers = await askServers(zone, question);
    const next = servers.find((each) => each.referral !== undefined)?.referral;
    if (next === undefined) return { name: zone.name, parent, servers };
    parent = zone.name;
    zone = next;
  }
}

/** Returns the zones that contain the domain, the closest first. */
async function enclosingZones(domain: string, resolver: Resolver): Promise<readonly Delegation[]> {
  const names = canonical(domain)
    .split(".")
    .map((_label, at, labels) => labels.slice(at).join("."));
  const zones = await Promise.all(
    names.map(async (name) => {
      const hosts = await resolver.resolveNs(name).catch(() => []);
      return { name, servers: new Map(hosts.map((host) => [canonical(host), []])) };
    }),
  );
  return zones.filter(({ servers }) => servers.size > 0);
}

async function askServers(zone: Delegation, question: ZoneQuery): Promise<readonly QueriedServer[]> {
  const servers = await Promise.all(
    [...zone.servers]
      .slice(0, SERVER_ADDRESSES_MAX)
      .toSorted(([a], [b]) => a.localeCompare(b))
      .map(async ([name, glue]) => {
        const addresses = glue.length > 0 ? glue : await addressesOf(name);
        return (addresses.length > 0 ? addresses : [""]).map((address) => ({ name, address }));
      }),
  );
  return Promise.all(
    servers
      .flat()
      .slice(0, SERVER_ADDRESSES_MAX)
      .map((server) => askServer(server, zone.name, question)),
  );
}

async function askServer(
  server: Pick<NameServer, "name" | "address">,
  zone: string,
  { names, timeoutMs }: ZoneQuery,
): Promise<QueriedServer> {
  const failed = (problem: NameServer["problem"]): QueriedServer => ({
    ...server,
    problem,
    urls: [],
    addresses: new Map(),
  });
  if (server.address === "") return failed("has no address");
  const query = (name: string, type: "SRV" | "A" | "AAAA"): Promise<Packet | undefined> =>
    queryServer(server.address, canonical(name), type, timeoutMs);
  const [https, http] = await Promise.all([query(names.https, "SRV"), query(names.http, "SRV")]);
  if (https === undefined || http === undefined) return failed("does not answer");
  if (!hasAuthority(https) || !hasAuthority(http)) {
    const referral = referralIn(http, zone, names.http);
    return {
      ...failed(
        http.header.rcode === RCODE.REFUSED ? "refuses the query" : "is not authoritative for the zone",
      ),
      ...(referral && { referral }),
    };
  }
  const records = Object.entries({ https, http }).flatMap(([scheme, { answers }]) =>
    answers
      .filter(({ type }) => type === TYPE.SRV)
      .map(({ target = "", port }) => ({ host: canonical(target), scheme, port })),
  );
  const hosts = [...new Set(records.map(({ host }) => host))]
    .filter((host) => isWithin(host, zone))
    .toSorted()
    .slice(0, TARGETS_MAX);
  const addresses = await Promise.all(
    hosts.map(async (host) => {
      const answers = await Promise.all([query(host, "A"), query(host, "AAAA")]);
      const found = answers.every(hasAuthority)
        ? addressesIn(answers.flatMap((each) => each?.answers ?? []))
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

const addressesIn = (records: readonly Resource[]): readonly string[] =>
  records
    .flatMap(({ address = "" }) => (ipaddr.isValid(address) ? ipaddr.parse(address).toString() : []))
    .toSorted();

function referralIn(
  { authorities, additionals }: Packet,
  zone: string,
  queriedName: string,
): Delegation | undefined {
  const records = authorities.filter(({ type }) => type === TYPE.NS);
  const name = canonical(records[0]?.name ?? "");
  if (name.length <= zone.length || !isWithin(queriedName, name)) return undefined;
  const hosts = records.map(({ ns = "" }) => canonical(ns));
  return {
    name,
    servers: new Map(
      hosts.map((host) => [
        host,
        addressesIn(additionals.filter((each) => canonical(each.name ?? "") === host)),
      ]),
    ),
  };
}
