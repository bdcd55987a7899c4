/**
 * Matches hosts against a certificate's subject alternative names. Like Go and unlike Node, it never falls back to the
 * common name. Source: Go `crypto/x509` `Certificate.VerifyHostname`, RFC 6125 §6.4.
 */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { withoutZone } from "#lib/ipv6-zone.ts";

/**
 * Whether the certificate is valid for a host.
 * @param host A name or an IP address. An IPv6 address may be in brackets.
 */
export function matchesHost(certificate: X509Certificate, host: string): boolean {
  const bare = host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
  if (isIP(bare) !== 0) return certificate.checkIP(withoutZone(bare)) !== undefined;
  return certificate.checkHost(bare, { subject: "never", partialWildcards: false }) !== undefined;
}

/** Matches consecutive entries without gaps. Node writes a name that contains a comma or quote as a JSON string. */
const ENTRY = /(?:, )?([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/gy;

/**
 * Returns the DNS names and IP addresses among the subject alternative names. Other kinds, such as URIs and email
 * addresses, are left out.
 */
export function parseAlternativeNames({
  subjectAltName = "",
}: X509Certificate): Record<"dns" | "ip", string[]> {
  const dns: string[] = [];
  const ip: string[] = [];
  for (const [, kind, written = ""] of subjectAltName.matchAll(ENTRY)) {
    const name = written.startsWith('"') ? (JSON.parse(written) as string) : written;
    if (kind === "DNS") dns.push(name);
    if (kind === "IP Address") ip.push(name);
  }
  return { dns, ip };
}

/** Lists the host names, and then the IP addresses. */
export const listCertificateNames = (certificate: X509Certificate): string[] =>
  Object.values(parseAlternativeNames(certificate)).flat();
