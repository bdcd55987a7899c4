/** The zones that a service publishes at `/about`, and whose delegation it logs. */
import type { Logger } from "#lib/log/logger.ts";
import { listAddresslessServers, type ServedZone } from "#wire/discovery/about.ts";
import { isWithin } from "../rules/domain-name.ts";
import { isLoopbackAddress } from "../rules/peer-url.ts";
import type { ServeOptions } from "./serve-flags.ts";

/** Lists the zones, including the domains that tokens may claim. The list is empty if DNS is disabled. */
export function listServedZones(options: ServeOptions): readonly ServedZone[] {
  const { dnsNameServers: servers } = options;
  const names = options.listenDns.length === 0 ? [] : [...options.dnsZones, ...options.dnsAllowedDomains];
  return [...new Set(names)].map((zone) => ({
    name: zone,
    name_servers: (servers.length > 0 ? servers : [`ns.${zone}`]).map((name) => ({
      name,
      addresses: isWithin(name, zone) ? options.dnsNameServerAddresses : [],
    })),
  }));
}

/**
 * Warns about zones that lack the address of their own name server. The service cannot take it from `--listen-dns`,
 * because resolvers would prefer that address to the parent zone's, and it is wrong behind NAT or a load balancer.
 */
export function warnAboutNameServers(options: ServeOptions, logger: Logger): void {
  const isLocal = options.listenDns.every(({ host }) => isLoopbackAddress(host));
  if (isLocal && !options.hasDnsSecondaries && options.publicHost === undefined) return;
  const names = new Set(listServedZones(options).flatMap(listAddresslessServers));
  if (names.size === 0) return;
  logger.warn(
    "a name server has no address in its own zone, so resolvers and secondaries may reject the zone; set " +
      "--dns-name-server-address to the address at which they reach this service, or --dns-name-server to a name outside the zone",
    { "name-servers": [...names] },
  );
}
