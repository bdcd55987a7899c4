/** Compares a zone's name servers with each other and with this machine's resolver. Pure. */

import ipaddr from "ipaddr.js";
import { isLoopbackHost } from "#lib/local-host.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";

/** The members as one server or resolver sees them. */
export interface DnsView {
  /** The peer URLs that the SRV records stand for, sorted and in lower case. */
  readonly urls: readonly string[];
  readonly addresses: ReadonlyMap<string, readonly string[]>;
}

export interface NameServer extends DnsView {
  readonly name: string;
  /** Empty if the name has no address. */
  readonly address: string;
  /** Undefined if the server gives an authoritative answer. */
  readonly problem:
    | "has no address"
    | "does not answer"
    | "refuses the query"
    | "is not authoritative for the zone"
    | undefined;
}

export interface ObservedZone {
  readonly name: string;
  /** The zone that delegates this one. Undefined if no delegation was found, as for a forwarded zone. */
  readonly parent: string | undefined;
  readonly servers: readonly NameServer[];
}

export interface ResolverView extends DnsView {
  readonly domain: string;
  /** The SRV name to put into suggested commands. */
  readonly srvName: string;
  /** Undefined if the resolver answered. */
  readonly failure: string | undefined;
}

export const formatNameServer = ({ name, address }: Pick<NameServer, "name" | "address">): string =>
  address === "" ? name : `${name} (${address})`;
const formatList = (texts: readonly string[] = []): string => texts.join(", ") || "none";

export function describeZone({ name, parent, servers }: ObservedZone): string {
  const good = servers.filter(({ problem }) => problem === undefined);
  return `zone ${name}, ${parent === undefined ? "no delegation found" : `delegated by ${parent}`}, authoritative servers: ${formatList(good.map(formatNameServer))}`;
}

/**
 * Reports name servers that fail or disagree, and a resolver that differs from them.
 * @param zone Undefined if no name servers are known.
 */
export function* assessZone(zone: ObservedZone | undefined, resolver: ResolverView): Generator<Finding> {
  const { domain, srvName, urls } = resolver;
  const formatDig = (server?: NameServer): string =>
    `\`dig +norecurse @${quoteForShell(server?.address || "SERVER")} ${quoteForShell(srvName)} SRV\``;
  const servers = zone?.servers ?? [];
  const good = servers.filter(({ problem }) => problem === undefined);
  // This machine may lack IPv6, so do not report a silent address if the same server answers at another address.
  const bad = servers.filter(
    ({ name, problem }) =>
      problem !== undefined && (problem !== "does not answer" || good.every((each) => each.name !== name)),
  );
  const problems = bad.map((server) => `${formatNameServer(server)} ${server.problem}`).join("; ");
  const repair = `make each server serve the zone on port 53, or correct its NS and address records; check with ${formatDig(bad[0])}`;
  const [first] = good;
  if (zone === undefined || first === undefined) {
    if (zone?.parent !== undefined && urls.length === 0)
      yield error(
        "delegation_lame",
        `${zone.parent} delegates ${zone.name}, but no server answers for it: ${problems}`,
        repair,
      );
    else if (zone !== undefined || urls.length > 0)
      yield unchecked(
        "name_servers_unknown",
        `cannot compare the resolver's answer for ${domain} with an authoritative one: ${problems || "there are no NS records"}`,
        `run ${formatDig(bad[0])} from a machine that can reach the name server`,
      );
    return;
  }
  if (bad.length > 0)
    yield warning("name_server_lame", `not every name server of ${zone.name} works: ${problems}`, repair);
  for (const other of good) {
    const difference = findDifference(first, other);
    if (difference === undefined) continue;
    yield error(
      "name_servers_differ",
      `the name servers of ${zone.name} disagree: ${formatNameServer(first)} returns ${difference[0]}, but ${formatNameServer(other)} returns ${difference[1]}`,
      `compare their serials with \`dig +nssearch ${quoteForShell(zone.name)}\`; raise the primary's serial, or run \`rndc retransfer ${quoteForShell(zone.name)}\` or \`knotc zone-retransfer ${quoteForShell(zone.name)}\` on the secondary`,
    );
    return;
  }
  yield* assessResolver(zone.name, first, resolver);
}

function* assessResolver(zone: string, server: NameServer, resolver: ResolverView): Generator<Finding> {
  const { domain, srvName, failure, urls } = resolver;
  const flush = `flush the resolver's cache (\`resolvectl flush-caches\`, \`unbound-control flush_zone ${quoteForShell(zone)}\` or \`rndc flushtree ${quoteForShell(zone)}\`)`;
  if (server.urls.length === 0) {
    const [, label = "", parent = zone] = /^(\w+)\.(.+?)\.?$/.exec(domain.toLowerCase()) ?? [];
    // A label this long was generated by a discovery service, directly below its zone.
    const tokenZone = label.length >= 20 ? parent : zone;
    if (urls.length > 0)
      yield unchecked(
        "records_private",
        `the resolver has records for ${domain}, but ${formatNameServer(server)} has none: they are either private, or deleted and still cached`,
        `${flush}; any records that remain are private`,
      );
    else if (tokenZone !== zone && tokenZone.endsWith(`.${zone}`))
      yield error(
        "zone_not_delegated",
        `${zone} does not delegate ${tokenZone}, so queries stop at ${formatNameServer(server)} and never reach the discovery service`,
        `add an NS record for ${tokenZone} to ${zone}, or make the resolver forward the zone and exempt it from DNSSEC validation (see \`quorate docs host/dns forward-the-zone\`); check with \`dig +norecurse @${quoteForShell(server.address)} ${quoteForShell(tokenZone)} NS\``,
      );
    return;
  }
  if (failure !== undefined && urls.length === 0) {
    yield error(
      "resolver_failing",
      `${formatNameServer(server)} has the records for ${domain}, but this machine's resolver fails: ${failure}`,
      `if \`dig +cd ${quoteForShell(srvName)} SRV\` works, repair DNSSEC for the zone; otherwise check that the resolver can reach ${server.address}, and ${flush}`,
    );
    return;
  }
  const dropped = listDroppedHosts(resolver, server);
  if (dropped.length > 0) {
    // Strangers may have names in the same zone, so only exempt all of it if the cluster's domain is not enough.
    const exempt = dropped.every((host) => isWithinDomain(host, domain)) ? domain : zone;
    yield error(
      "rebinding_protection",
      `this machine's resolver drops private addresses, probably as DNS rebinding protection: it returns none for ${dropped[0]}, but ${formatNameServer(server)} returns ${formatList(server.addresses.get(dropped[0] ?? ""))}`,
      `${adviseOnRebinding(exempt)}; if the resolver has no such protection, ${flush}`,
    );
    return;
  }
  const difference = findDifference(resolver, server);
  if (difference === undefined) return;
  const alternative =
    urls.join() === server.urls.join()
      ? "if that does not help, check /etc/hosts"
      : `or wait for the TTL that \`dig ${quoteForShell(srvName)} SRV\` shows`;
  yield error(
    "resolver_stale",
    `this machine's resolver has stale records for ${domain}: it returns ${difference[0]}, but the name server ${formatNameServer(server)} returns ${difference[1]}`,
    `${flush}; ${alternative}`,
  );
}

/** Whether a host is the domain or lies below it. */
export function isWithinDomain(host: string, domain: string): boolean {
  return `.${host}`.toLowerCase().endsWith(`.${domain.toLowerCase().replace(/\.$/, "")}`);
}

/** Names the settings that exempt a domain from a resolver's rebinding protection. */
export function adviseOnRebinding(domain: string): string {
  return `allow private addresses with \`private-domain: "${domain}"\` in unbound or \`rebind-domain-ok=/${domain}/\` in dnsmasq, and restart the resolver (see \`quorate docs host/dns rebinding-protection\`)`;
}

/** Lists the hosts that have only private addresses at the name server, and none at the resolver. */
function listDroppedHosts(resolver: DnsView, server: DnsView): readonly string[] {
  const isPrivate = (address: string): boolean => ipaddr.process(address).range() !== "unicast";
  return [...server.addresses]
    .filter(([host, addresses]) => resolver.addresses.get(host)?.length === 0 && addresses.every(isPrivate))
    .map(([host]) => host);
}

function findDifference(one: DnsView, other: DnsView): readonly [string, string] | undefined {
  if (one.urls.join() !== other.urls.join()) return [formatList(one.urls), formatList(other.urls)];
  for (const [host, theirs] of other.addresses) {
    const ours = one.addresses.get(host);
    // /etc/hosts often maps the machine's own name to a loopback address.
    if (ours !== undefined && !ours.some((address) => theirs.includes(address) || isLoopbackHost(address)))
      return [`${formatList(ours)} for ${host}`, formatList(theirs)];
  }
  return undefined;
}
