/**
 * Keeps browsers away from the names in `--dns-zone`. Anybody can choose where those names point, and a website there
 * could set cookies for the service's host. HSTS makes a browser insist on a certificate, and CAA keeps CAs from
 * issuing one.
 */
import type { RRset } from "../rules/dns-records.ts";
import { isWithin } from "../rules/domain-name.ts";
import type { ServeOptions } from "./serve-flags.ts";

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
