/** Compares a zone's name servers with each other and with this machine's resolver. Pure. */
import { MINTED_TOKEN } from "#wire/discovery/minted-token.ts";
import { error, type Finding, unchecked, warning } from "../finding.ts";
import { isLoopback } from "../hosts.ts";

/** The members as one server or resolver sees them. */
export interface DnsView {
  /** The peer URLs that the SRV records stand for, sorted and in lower case. */
  readonly urls: readonly string[];
  readonly addresses: ReadonlyMap<string, readonly string[]>;
}

export interface NameServer extends DnsView {
  readonly name: string;
  /** Empty if the name has none. */
  readonly address: string;
  /** Undefined if the server answers with authority. */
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

const nameOf = ({ name, address }: NameServer): string => (address === "" ? name : `${name} (${address})`);
const listOf = (texts: readonly string[] = []): string => texts.join(", ") || "none";

export function describeZone({ name, parent, servers }: ObservedZone): string {
  const good = servers.filter(({ problem }) => problem === undefined);
  return `zone ${name}, ${parent === undefined ? "no delegation found" : `delegated by ${parent}`}, authoritative servers: ${listOf(good.map(nameOf))}`;
}

export function* judgeZone(zone: ObservedZone | undefined, resolver: ResolverView): Generator<Finding> {
  const { domain, srvName, urls } = resolver;
  const dig = (server?: NameServer): string =>
    `\`dig +norecurse @${server?.address || "SERVER"} ${srvName} SRV\``;
  const servers = zone?.servers ?? [];
  const good = servers.filter(({ problem }) => problem === undefined);
  // This machine may lack IPv6, so a silent address is no fault if the server answers at another one.
  const bad = servers.filter(
    ({ name, problem }) =>
      problem !== undefined && (problem !== "does not answer" || good.every((each) => each.name !== name)),
  );
  const problems = bad.map((server) => `${nameOf(server)} ${server.problem}`).join("; ");
  const repair = `make each server serve the zone on port 53, or correct its NS and address records; check with ${dig(bad[0])}`;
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
        `run ${dig(bad[0])} from a machine that can reach the name server`,
      );
    return;
  }
  if (bad.length > 0)
    yield warning("name_server_lame", `not every name server of ${zone.name} works: ${problems}`, repair);
  for (const other of good) {
    const difference = differenceOf(first, other);
    if (difference === undefined) continue;
    yield error(
      "name_servers_differ",
      `the name servers of ${zone.name} disagree: ${nameOf(first)} returns ${difference[0]}, but ${nameOf(other)} returns ${difference[1]}`,
      `compare their serials with \`dig +nssearch ${zone.name}\`; raise the primary's serial, or run \`rndc retransfer ${zone.name}\` or \`knotc zone-retransfer ${zone.name}\` on the secondary`,
    );
    return;
  }
  yield* judgeResolver(zone.name, first, resolver);
}

function* judgeResolver(zone: string, server: NameServer, resolver: ResolverView): Generator<Finding> {
  const { domain, srvName, failure, urls } = resolver;
  const flush = `flush the resolver's cache (\`resolvectl flush-caches\`, \`unbound-control flush_zone ${zone}\` or \`rndc flushtree ${zone}\`)`;
  if (server.urls.length === 0) {
    const [, label = "", parent = zone] = /^(\w+)\.(.+?)\.?$/.exec(domain.toLowerCase()) ?? [];
    const tokenZone = MINTED_TOKEN.test(label) ? parent : zone;
    if (urls.length > 0)
      yield unchecked(
        "records_private",
        `the resolver has records for ${domain}, but ${nameOf(server)} has none: they are either private, or deleted and still cached`,
        `${flush}; any records that remain are private`,
      );
    else if (tokenZone !== zone && tokenZone.endsWith(`.${zone}`))
      yield error(
        "zone_not_delegated",
        `${zone} does not delegate ${tokenZone}, so queries stop at ${nameOf(server)} and never reach the discovery service`,
        `add an NS record for ${tokenZone} to ${zone}, or forward the zone in the resolver (see \`quorate docs reference/dns forwarding\`); check with \`dig +norecurse @${server.address} ${tokenZone} NS\``,
      );
    return;
  }
  if (failure !== undefined && urls.length === 0) {
    yield error(
      "resolver_failing",
      `${nameOf(server)} has the records for ${domain}, but this machine's resolver fails: ${failure}`,
      `if \`dig +cd ${srvName} SRV\` works, repair DNSSEC for the zone; otherwise check that the resolver can reach ${server.address}, and ${flush}`,
    );
    return;
  }
  const difference = differenceOf(resolver, server);
  if (difference === undefined) return;
  const alternative =
    urls.join() === server.urls.join()
      ? "if that does not help, check /etc/hosts and whether the resolver drops private addresses"
      : `or wait for the TTL that \`dig ${srvName} SRV\` shows`;
  yield error(
    "resolver_stale",
    `this machine's resolver has stale records for ${domain}: it returns ${difference[0]}, but the name server ${nameOf(server)} returns ${difference[1]}`,
    `${flush}; ${alternative}`,
  );
}

function differenceOf(one: DnsView, other: DnsView): readonly [string, string] | undefined {
  if (one.urls.join() !== other.urls.join()) return [listOf(one.urls), listOf(other.urls)];
  for (const [host, theirs] of other.addresses) {
    const ours = one.addresses.get(host);
    // /etc/hosts often maps the machine's own name to a loopback address.
    if (ours !== undefined && !ours.some((address) => theirs.includes(address) || isLoopback(address)))
      return [`${listOf(ours)} for ${host}`, listOf(theirs)];
  }
  return undefined;
}
