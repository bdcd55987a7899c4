/** The zones that a service publishes at `/about`, and the CAA records and HSTS header that protect their names. */

import type { Logger } from "pino";
import { listAddresslessServers, type ServedZone } from "#discovery-api/messages/about.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import type { RRset } from "../rules/dns/dns-records.ts";
import { isWithin } from "../rules/dns/domain-name.ts";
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

/** Warns about zones that lack the address of their own name server, which `--listen-dns` does not always reveal. */
export function warnAboutNameServers(options: ServeOptions, logger: Logger): void {
  const isLocal = options.listenDns.every(({ host }) => isLoopbackHost(host));
  if (isLocal && !options.hasDnsSecondaries && options.publicHost === undefined) return;
  const names = new Set(listServedZones(options).flatMap(listAddresslessServers));
  if (names.size === 0) return;
  logger.warn(
    { "name-servers": [...names] },
    "a name server has no address in its own zone, so resolvers and secondaries may reject the zone; set " +
      "--dns-name-server-address to the address at which they reach this service, or --dns-name-server to a name outside the zone",
  );
}

/** Warns about a zone that holds both tokens and claimed domains. Nested names are separate zones, and do no harm. */
export function warnAboutSharedZones(options: ServeOptions, logger: Logger): void {
  if (options.listenDns.length === 0) return;
  for (const zone of options.dnsZones.filter((each) => options.dnsAllowedDomains.includes(each)))
    logger.warn(
      `${zone} is in both --dns-zone and --dns-allow-domain, so a claimed domain can replace a custom token's records, ` +
        "and every new token empties the zone's DNS cache; give the two flags different names",
    );
}

// ---- keeping browsers away from the names in `--dns-zone`
// Anybody can choose where those names point, and a website there could set cookies for the service's host. HSTS makes
// a browser insist on a certificate, and CAA keeps CAs from issuing one.

const CAA_TTL_SECONDS = 300;
const HSTS_SECONDS = 365 * 86_400;

/**
 * Returns the CAA records of the zones. A zone that contains the service's own host gets none, because they would also
 * block the service's certificate.
 */
export function listCaaRecords({ dnsCaa, dnsZones, publicHost = "" }: ServeOptions): RRset[] {
  if (dnsCaa.length === 0 || dnsCaa.includes("any")) return [];
  const issuers = [...new Set(dnsCaa)].map((issuer) => (issuer === "none" ? ";" : issuer));
  return dnsZones
    .filter((zone) => !isWithin(publicHost, zone))
    .map((name) => ({ name, type: "CAA", ttl: CAA_TTL_SECONDS, data: issuers }));
}

/**
 * Returns the value of `Strict-Transport-Security`. It includes subdomains only if a zone lies below the host and CAA
 * forbids all certificates there.
 */
export function chooseHsts(options: ServeOptions): string | undefined {
  const { publicHost, publicUrl = "", listenDns, dnsCaa } = options;
  if (publicHost === undefined || !publicUrl.startsWith("https:")) return undefined;
  const forbidsCertificates = listenDns.length > 0 && dnsCaa.every((issuer) => issuer === "none");
  const hasZoneBelow = listCaaRecords(options).some(({ name }) => isWithin(name, publicHost));
  return `max-age=${HSTS_SECONDS}${forbidsCertificates && hasZoneBelow ? "; includeSubDomains" : ""}`;
}
