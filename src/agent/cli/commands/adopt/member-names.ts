/**
 * The host names by which a cluster's members reach each other. A signed token only publishes the IP addresses in their
 * URLs, so whatever has published those names so far, such as a DNS token, has to stay.
 */
import { isIP } from "node:net";
import { classifyReach, getUrlHost } from "#cli/doctor/hosts.ts";
import { normalizeDnsName } from "#discovery/rules/dns/domain-name.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { UsageError } from "#lib/errors.ts";

const SEE_GUIDE = "see `quorate docs cluster/adopt a-cluster-that-booted-from-dns`";

/**
 * Keeps a signed token from taking the domain in which the members have their names.
 * @param domain The value of `--domain`, which may be empty.
 * @throws UsageError
 */
export function checkDomainIsUnused(members: readonly ReportedMember[], domain: string): void {
  const normalized = normalizeDnsName(domain);
  const names = listHostNames(members).filter((name) => name.slice(name.indexOf(".") + 1) === normalized);
  if (names.length === 0) return;
  throw new UsageError(
    `--domain ${domain} would leave the members' names without addresses: ${names.join(", ")}`,
    {
      advice: `leave out --domain, and keep the DNS token that publishes these names; if you have deleted it, ${SEE_GUIDE}`,
    },
  );
}

/** Says which names the members still depend on, if any. */
export function describeNeededNames(members: readonly ReportedMember[]): string | undefined {
  const names = listHostNames(members);
  if (names.length === 0) return undefined;
  return `the members still depend on names that this token does not publish: ${names.join(", ")}; if they belong to a DNS token, do not delete it (${SEE_GUIDE})`;
}

function listHostNames(members: readonly ReportedMember[]): readonly string[] {
  const urls = members.flatMap(({ peerUrls, clientUrls }) => [...peerUrls, ...clientUrls]);
  const hosts = urls.filter((url) => classifyReach(url) === "network").map(getUrlHost);
  const names = hosts.filter((host) => isIP(host) === 0).flatMap((host) => normalizeDnsName(host) ?? []);
  return [...new Set(names)].toSorted();
}
