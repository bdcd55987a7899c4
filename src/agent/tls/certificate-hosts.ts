/** Decides which names and addresses a machine's certificates are valid for. */
import { withoutZone } from "#lib/ipv6-zone.ts";
import { parseDialTarget } from "#wire/client/dial-target.ts";
import type { MemberSettings } from "../member/settings/agent-settings.ts";

/**
 * Addresses beyond this number are left out, because a Kubernetes node can have one for each service, and TLS limits a
 * certificate's size.
 */
const ADDRESSES_MAX = 128;

export type CertificateHosts = Readonly<Record<"peer" | "server", readonly string[]>>;

/**
 * Lists the hosts for the peer and the server certificate. Both get all of the machine's addresses, because etcd
 * compares a peer's source address with its certificate, and any address may be the source. The server certificate also
 * gets the domains, because clients that use SRV records check either the domain, or a record's target directly below
 * it.
 */
export function listCertificateHosts(
  member: Pick<MemberSettings, "advertisePeerUrls" | "advertiseClientUrls">,
  addresses: readonly string[],
  domains: readonly string[],
): CertificateHosts {
  const urls = [...member.advertisePeerUrls, ...member.advertiseClientUrls];
  const advertised = urls
    .flatMap((url) => parseDialTarget(url)?.host || [])
    .map((host) => withoutZone(host).replace(/\.$/, ""));
  const own = [
    ...advertised,
    "localhost",
    "127.0.0.1",
    "::1",
    ...addresses.slice(0, ADDRESSES_MAX).toSorted(),
  ];
  const names = domains.flatMap((domain) => [domain, `*.${domain}`]);
  return { peer: [...new Set(own)], server: [...new Set([...own, ...names])] };
}
