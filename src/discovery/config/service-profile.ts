/** The settings that a service publishes on its home page, at `/about` and in security.txt. */
import type { About } from "#wire/discovery/about.ts";
import { isWithin } from "../rules/domain-name.ts";
import type { ServeOptions } from "./serve-flags.ts";

export interface ServiceProfile
  extends Omit<About, "url">,
    Pick<ServeOptions, "tokenTtlMs" | "reportTtlMs"> {}

export function serviceProfile(options: ServeOptions): ServiceProfile {
  const { contact, tokenTtlMs, reportTtlMs, dnsNameServers: servers } = options;
  const names = options.listenDns.length === 0 ? [] : [...options.dnsZones, ...options.dnsAllowedDomains];
  const zones = [...new Set(names)].map((zone) => ({
    name: zone,
    name_servers: (servers.length > 0 ? servers : [`ns.${zone}`]).map((name) => ({
      name,
      addresses: isWithin(name, zone) ? options.dnsNameServerAddresses : [],
    })),
  }));
  const [isPublic, acme] = [options.publicHost !== undefined, options.acme !== undefined];
  return { public: isPublic, acme, contact, zones, tokenTtlMs, reportTtlMs };
}
