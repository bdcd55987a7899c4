/** Our authoritative zones and their fixed records: SOA, NS, CAA and name server addresses. Pure. */
import ipaddr from "ipaddr.js";
import { UsageError } from "#lib/errors.ts";
import type { RRset } from "../rules/dns-records.ts";
import { DOMAIN_LENGTH_MAX, isWithin } from "../rules/domain-name.ts";
import { isBelow, isName } from "./name.ts";

export interface Zone {
  /** Lower case, no trailing dot. */
  readonly name: string;
  /** Whether every cluster is published here, below the label that `getDnsLabel` gives it (`--dns-zone`). */
  readonly holdsTokens: boolean;
  /** Whether clusters may own this domain or its subdomains (`--dns-allow-domain`). */
  readonly holdsDomains: boolean;
  /** The NS and CAA records, and the addresses of name servers inside the zone. `buildSoa` builds the SOA record. */
  readonly records: readonly RRset[];
  /** NS and glue records for our own child zones (RFC 1034 §4.2.1). */
  readonly delegations: readonly RRset[];
  /** Lower-case names that members cannot use, because they belong to name servers or child zones. */
  readonly taken: ReadonlySet<string>;
}

export interface ZoneOptions {
  /** The zones in which every cluster is published. */
  readonly zones: readonly string[];
  /** Domains that clusters may own, including subdomains. Each is also a zone. */
  readonly allowedDomains: readonly string[];
  /** The names in NS records, starting with the primary. Default: `ns.ZONE`. */
  readonly nameServers: readonly string[];
  /** The addresses published for name servers inside a zone. */
  readonly nameServerAddresses: readonly string[];
  /** CAA records, each at the name of a zone. */
  readonly caaRecords?: readonly RRset[];
}

/** The TTL of NS and SOA records and of complete clusters, which rarely change. */
export const STABLE_TTL_SECONDS = 300;
/** The TTL of an incomplete cluster's records, which change with each registration. */
export const FORMING_TTL_SECONDS = 2;
/** The TTL of NXDOMAIN and NODATA. It is short, so that a member that queried too early soon finds its cluster. */
export const NEGATIVE_TTL_SECONDS = 2;
/** SOA timers for secondaries (RFC 1035 §3.3.13). The refresh interval covers a missed NOTIFY. */
const REFRESH_SECONDS = 60;
const RETRY_SECONDS = 10;
const EXPIRE_SECONDS = 604_800;

/** A zone's name must leave room for the longest service prefix and the longest generated label. */
const SERVICE_CHARS = "_etcd-server-ssl._tcp.".length;
const TOKEN_CHARS = 40;

/** Builds the zones, longest name first. @throws UsageError naming the invalid flag. */
export function buildZones(options: ZoneOptions): readonly Zone[] {
  const tokens = new Set(
    options.zones.map((zone) =>
      parseName("--dns-zone", zone, DOMAIN_LENGTH_MAX - SERVICE_CHARS - TOKEN_CHARS - 1),
    ),
  );
  const domains = new Set(
    options.allowedDomains.map((zone) =>
      parseName("--dns-allow-domain", zone, DOMAIN_LENGTH_MAX - SERVICE_CHARS),
    ),
  );
  const servers = options.nameServers.map((name) => parseName("--dns-name-server", name, DOMAIN_LENGTH_MAX));
  const addresses = options.nameServerAddresses.map(parseNameServerAddress);
  const names = [...new Set([...tokens, ...domains])].toSorted((a, b) => b.length - a.length);
  const apex = new Map(
    names.map((name) => [
      name,
      buildApexRecords(name, servers.length > 0 ? servers : [`ns.${name}`], addresses),
    ]),
  );
  return names.map((name) => {
    const below = names.filter((other) => isBelow(other, name));
    const caa = options.caaRecords?.filter((set) => set.name === name) ?? [];
    const records = [...(apex.get(name) ?? []), ...caa];
    return {
      name,
      holdsTokens: tokens.has(name),
      holdsDomains: domains.has(name),
      records,
      delegations: below
        .filter((child) => !below.some((between) => isBelow(child, between)))
        .flatMap((child) => apex.get(child) ?? []),
      taken: new Set([...records.map((set) => set.name), ...below]),
    };
  });
}

/** Returns the most specific zone that contains a lower-case name. `zones` must be in the order of `buildZones`. */
export function findZone(zones: readonly Zone[], name: string): Zone | undefined {
  return zones.find((zone) => isWithin(name, zone.name));
}

/**
 * Builds a zone's SOA record.
 * @param index The registry's last index. It grows with every visible change, even across restarts.
 */
export function buildSoa(zone: Zone, index: number): Extract<RRset, { type: "SOA" }> {
  return {
    name: zone.name,
    type: "SOA",
    ttl: STABLE_TTL_SECONDS,
    data: [
      {
        mname: zone.records.find((set) => set.type === "NS")?.data[0] ?? `ns.${zone.name}`,
        rname: `hostmaster.${zone.name}`,
        serial: toSoaSerial(index),
        refresh: REFRESH_SECONDS,
        retry: RETRY_SECONDS,
        expire: EXPIRE_SECONDS,
        minimum: NEGATIVE_TTL_SECONDS,
      },
    ],
  };
}

/** Returns the SOA record for negative answers, whose TTL limits how long they are cached (RFC 2308 §3). */
export function buildNegativeSoa(zone: Zone): RRset {
  return { ...buildSoa(zone, 0), ttl: NEGATIVE_TTL_SECONDS };
}

/** Serials have 32 bits and may wrap around (RFC 1982). */
export function toSoaSerial(index: number): number {
  return index % 0x1_0000_0000;
}

function buildApexRecords(name: string, servers: readonly string[], addresses: readonly string[]): RRset[] {
  const inside = servers.filter((server) => isWithin(server, name));
  return [
    { name, type: "NS", ttl: STABLE_TTL_SECONDS, data: servers },
    ...inside.flatMap((server) => buildAddressSets(server, STABLE_TTL_SECONDS, addresses)),
  ];
}

/** Returns a name's A and AAAA record sets. Addresses must be in dotted decimal or RFC 5952 form. */
export function buildAddressSets(name: string, ttl: number, addresses: readonly string[]): RRset[] {
  const distinct = [...new Set(addresses)];
  const v4 = distinct.filter((address) => !address.includes(":"));
  const v6 = distinct.filter((address) => address.includes(":"));
  return [
    ...(v4.length > 0 ? [{ name, type: "A", ttl, data: v4 } as const] : []),
    ...(v6.length > 0 ? [{ name, type: "AAAA", ttl, data: v6 } as const] : []),
  ];
}

function parseNameServerAddress(address: string): string {
  const isUsable = ipaddr.IPv4.isValidFourPartDecimal(address) || ipaddr.IPv6.isValid(address);
  if (isUsable && !address.includes("%")) return ipaddr.process(address).toString();
  throw new UsageError(
    `bad value ${JSON.stringify(address)} for --dns-name-server-address: expected an IPv4 or IPv6 address`,
  );
}

function parseName(flag: string, name: string, charsMax: number): string {
  const lower = name.toLowerCase().replace(/\.$/, "");
  if (!isName(lower)) {
    throw new UsageError(
      `bad value ${JSON.stringify(name)} for ${flag}: expected a domain name of letters, digits, - and _`,
    );
  }
  if (lower.length > charsMax) {
    throw new UsageError(
      `bad value ${JSON.stringify(name)} for ${flag}: expected at most ${charsMax} characters, to leave room for subdomains`,
    );
  }
  return lower;
}
