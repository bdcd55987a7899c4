/** The zones that a service publishes at `/about`, and whose delegation it logs. */
import type { ServedZone } from "#wire/discovery/about.ts";
import { isWithin } from "../rules/domain-name.ts";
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
