/** Decides which names and addresses a machine's certificates are valid for. */
import { withoutZone } from "#lib/ipv6-zone.ts";
import { dialTarget } from "#wire/client/dial-target.ts";
import type { MemberSettings } from "../member/agent-settings.ts";

/** A Kubernetes node can have an address for each service, and TLS limits a certificate's size. The rest are left out. */
const ADDRESSES_MAX = 128;

export type CertificateHosts = Readonly<Record<"peer" | "server", readonly string[]>>;

/**
 * etcd compares a peer's source address with its certificate, and any of the machine's addresses may be the source.
 * Clients that use SRV records check either the domain, or a record's target directly below it.
 */
export function listCertificateHosts(
  member: Pick<MemberSettings, "advertisePeerUrls" | "advertiseClientUrls">,
  addresses: readonly string[],
  domains: readonly string[],
): CertificateHosts {
  const urls = [...member.advertisePeerUrls, ...member.advertiseClientUrls];
  const advertised = urls
    .flatMap((url) => dialTarget(url)?.host || [])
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
