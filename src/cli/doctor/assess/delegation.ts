/** Checks that resolvers can find a discovery service's zone. Pure. */

import {
  formatDelegationRecords,
  listAddresslessServers,
  type ServedZone,
} from "#discovery-api/messages/about.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { error, type Finding, type ReportSection, unchecked, warning } from "../finding.ts";
import { formatNameServer, type ObservedZone } from "./zone.ts";

export interface DelegationFacts {
  readonly zone: ServedZone;
  /** The zone itself, or the closest zone above it if there is no delegation. */
  readonly observed: Pick<ObservedZone, "name" | "parent" | "servers"> | undefined;
  /** Undefined if this machine's resolver returns the zone's SOA record. */
  readonly resolverFailure: string | undefined;
  /**
   * Whether each address gives an authoritative answer over UDP and TCP. `address` is empty if the name has no address.
   */
  readonly servers: readonly { name: string; address: string; udp: boolean; tcp: boolean }[];
}

/**
 * Assesses a zone's delegation and name servers.
 * @param isPublic Whether the service is public. A private service's zone needs no delegation, because it may be
 * forwarded or unused.
 */
export function assessDelegation(facts: DelegationFacts, isPublic: boolean): ReportSection {
  const { zone, observed, resolverFailure, servers } = facts;
  const parent = observed?.name === zone.name ? observed.parent : undefined;
  const good = servers.filter(({ udp, tcp }) => udp && tcp);
  const state = [
    parent === undefined ? "no delegation found" : `delegated by ${parent}`,
    resolverFailure === undefined ? "resolves here" : "does not resolve here",
    ...(good.length > 0 ? [`served over UDP and TCP by ${good.map(formatNameServer).join(", ")}`] : []),
    ...listAddresslessServers(zone).map((name) => `no address for ${name}`),
  ];
  const findings =
    isPublic || parent !== undefined ? [...assessPath(facts, parent), ...assessServers(facts)] : [];
  return { name: "dns", seen: `zone ${zone.name}, ${state.join(", ")}`, findings };
}

function* assessPath(facts: DelegationFacts, parent: string | undefined): Generator<Finding> {
  const { zone, observed, resolverFailure, servers } = facts;
  const records = formatDelegationRecords(zone)
    .map((record) => `\`${record}\``)
    .join(", ");
  const hasAnswer = observed?.servers.some(({ problem }) => problem === undefined) === true;
  if (parent !== undefined) {
    if (!observed?.servers.some(({ name }) => zone.name_servers.some((own) => own.name === name)))
      yield error(
        "delegation_differs",
        `${parent} delegates ${zone.name} to other name servers than the service's`,
        `replace the zone's NS records in ${parent} with ${records}, or correct --dns-name-server`,
      );
    else if (resolverFailure !== undefined && servers.some(({ udp }) => udp))
      yield error(
        "resolver_failing",
        `${zone.name} is delegated, but this machine's resolver fails: ${resolverFailure}`,
        `wait until its cache expires; if \`dig +cd ${quoteForShell(zone.name)} SOA\` works, remove the zone's DS record from ${parent}`,
      );
  } else if (observed !== undefined && observed.name !== zone.name && hasAnswer)
    yield error(
      "zone_not_delegated",
      `${observed.name} does not delegate ${zone.name}`,
      `add to ${observed.name}: ${records}`,
    );
  else
    yield (resolverFailure === undefined ? unchecked : error)(
      "delegation_unknown",
      `no name server above ${zone.name} confirms its delegation${resolverFailure === undefined ? "" : `, and the resolver fails: ${resolverFailure}`}`,
      `check that this machine may send DNS queries to other servers, and that the parent zone has ${records}`,
    );
}

function* assessServers({ zone, servers }: DelegationFacts): Generator<Finding> {
  // The parent zone's glue can make such a server answer, but resolvers prefer what the zone itself says.
  const addressless = listAddresslessServers(zone);
  for (const name of addressless)
    yield error(
      "name_server_nameless",
      `the name server ${name} is inside ${zone.name} but has no address there, so resolvers and secondaries may reject the zone`,
      "set --dns-name-server-address to the address at which they reach the service, or --dns-name-server to a name outside the zone",
    );
  for (const server of servers) {
    const { name, address, udp, tcp } = server;
    if (address === "" && addressless.includes(name)) continue;
    // This machine may lack IPv6, so do not report a silent IPv6 address if the same server answers at another address.
    const mayBeLocal =
      !udp && !tcp && address.includes(":") && servers.some((each) => each.name === name && each.udp);
    if ((udp && tcp) || mayBeLocal) continue;
    const report = servers.some((each) => each.udp && each.tcp) ? warning : error;
    const failed = [...(udp ? [] : ["UDP"]), ...(tcp ? [] : ["TCP"])].join(" and ");
    yield address === ""
      ? report(
          "name_server_nameless",
          `the name server ${name} has no address`,
          "add its A record, or correct --dns-name-server",
        )
      : report(
          "name_server_lame",
          `${formatNameServer(server)} does not answer for ${zone.name} over ${failed}`,
          `allow ${failed} port 53 in the firewall, and check --listen-dns; test with \`dig +norecurse ${udp ? "+tcp " : ""}@${quoteForShell(address)} ${quoteForShell(zone.name)} SOA\``,
        );
  }
}
