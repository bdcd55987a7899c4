/**
 * Our authoritative zones, the names in them, and their fixed records: SOA, NS, MX, CAA and name server addresses. A
 * name is text without the trailing dot, and the root is `""`. Pure.
 */
import ipaddr from "ipaddr.js";
import { UsageError } from "#lib/errors.ts";
import type { RRset, Soa } from "../rules/dns/dns-records.ts";
import { DOMAIN_LENGTH_MAX, hasOnlyHostLabels, isWithin } from "../rules/dns/domain-name.ts";

export interface Zone {
  /** Lower case, no trailing dot. */
  readonly name: string;
  /** Whether every cluster is published here, below the label that `getDnsLabel` gives it (`--dns-zone`). */
  readonly holdsTokens: boolean;
  /** Whether clusters may own this domain or its subdomains (`--dns-allow-domain`). */
  readonly holdsDomains: boolean;
  /** `buildSoa` adds the serial. */
  readonly soa: Omit<Soa, "serial">;
  /** The NS, MX and CAA records, and the addresses of name servers inside the zone. */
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
  /** The operator's email address, for the SOA record. Default: `hostmaster@ZONE`. */
  readonly contact?: string | undefined;
  /** Whether other name servers may copy the zones. */
  readonly hasSecondaries?: boolean | undefined;
}

/** The TTL of NS records and of complete clusters, which rarely change. */
export const STABLE_TTL_SECONDS = 300;
/** The TTL of an incomplete cluster's records, which change with each registration. */
export const FORMING_TTL_SECONDS = 2;
/**
 * The TTL of NXDOMAIN and NODATA. It is short, so that a member that queried too early soon finds its cluster.
 * Resolvers and secondaries take the lower of the SOA record's own TTL and its `minimum` (RFC 2308 §3, §5). We set the
 * TTL, because zone checkers object to a low `minimum`.
 */
export const NEGATIVE_TTL_SECONDS = 2;
/** SOA timers in seconds (RFC 1035 §3.3.13). The short refresh interval covers a missed NOTIFY. */
const TIMERS_FOR_SECONDARIES = { refresh: 60, retry: 10, expire: 604_800 };
/** Only secondaries use the timers, so a zone without any has the values that zone checkers expect. */
const USUAL_TIMERS = { refresh: 14_400, retry: 3600, expire: 604_800 };

/** A zone's name must leave room for the longest service prefix and the longest generated label. */
const SERVICE_CHARS = "_etcd-server-ssl._tcp.".length;
const TOKEN_CHARS = 40;
const LABEL_CHARS_MAX = 63;
/** Published names contain only letters, digits, `-` and `_`, so they need no escaping. */
const NAME = /^[A-Za-z0-9_-]{1,63}(?:\.[A-Za-z0-9_-]{1,63})*$/;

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
    // A zone only has an address if a name server has the zone's name. Otherwise, it cannot receive mail.
    const mx: RRset[] = servers.includes(name)
      ? []
      : [{ name, type: "MX", ttl: STABLE_TTL_SECONDS, data: [""] }];
    const records = [...(apex.get(name) ?? []), ...mx, ...caa];
    return {
      name,
      holdsTokens: tokens.has(name),
      holdsDomains: domains.has(name),
      soa: {
        mname: servers[0] ?? `ns.${name}`,
        rname: toMailboxName(options.contact) ?? `hostmaster.${name}`,
        ...(options.hasSecondaries === true ? TIMERS_FOR_SECONDARIES : USUAL_TIMERS),
        minimum: STABLE_TTL_SECONDS,
      },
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

/** Returns whether a name can be published. This is less strict than the rule for host names. */
export function isName(text: string): boolean {
  return text.length <= DOMAIN_LENGTH_MAX && NAME.test(text);
}

/** Returns whether `name` is a proper subdomain of `ancestor`. Both must be in lower case. */
export function isBelow(name: string, ancestor: string): boolean {
  if (ancestor === "") return name !== "";
  return name.length > ancestor.length && isWithin(name, ancestor);
}

/** Returns the label directly below `ancestor`: `c` for the name `a.b.c.d` and its ancestor `d`. */
export function getChildLabel(name: string, ancestor: string): string {
  const left = ancestor === "" ? name : name.slice(0, -ancestor.length - 1);
  return left.slice(left.lastIndexOf(".") + 1);
}

/** Returns `b.c` for `a.b.c`, and `""` for a single label. */
export function getParentDomain(name: string): string {
  const dot = name.indexOf(".");
  return dot === -1 ? "" : name.slice(dot + 1);
}

/**
 * Builds a zone's SOA record.
 * @param index The registry's last index. It grows with every visible change, even across restarts.
 */
export function buildSoa(zone: Zone, index: number): Extract<RRset, { type: "SOA" }> {
  return {
    name: zone.name,
    type: "SOA",
    ttl: NEGATIVE_TTL_SECONDS,
    data: [{ ...zone.soa, serial: toSoaSerial(index) }],
  };
}

/** Serials have 32 bits and may wrap around (RFC 1982). */
export function toSoaSerial(index: number): number {
  return index % 0x1_0000_0000;
}

/** Converts an email address to a name (RFC 1035 §8). Returns undefined if it has no name that secondaries accept. */
function toMailboxName(address = ""): string | undefined {
  const [local = "", domain = ""] = address.split("@");
  const fits = local.length <= LABEL_CHARS_MAX && address.length <= DOMAIN_LENGTH_MAX;
  if (!fits || !hasOnlyHostLabels(domain)) return undefined;
  return `${local.replaceAll(".", "\\.")}.${domain}`;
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
  const distinct = addresses.length > 1 ? [...new Set(addresses)] : addresses;
  const v4 = distinct.filter((address) => !address.includes(":"));
  const v6 = distinct.filter((address) => address.includes(":"));
  const sets: RRset[] = [];
  if (v4.length > 0) sets.push({ name, type: "A", ttl, data: v4 });
  if (v6.length > 0) sets.push({ name, type: "AAAA", ttl, data: v6 });
  return sets;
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
