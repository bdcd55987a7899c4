/**
 * Whether a certificate is for a host: by its subject alternative names alone, as Go does it, where Node would fall back
 * to the common name. Source: Go `crypto/x509` `Certificate.VerifyHostname`, RFC 6125 §6.4.
 */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { withoutZone } from "../../lib/ipv6-zone.ts";

/** @param host A name, or an address; an IPv6 one may stand in brackets. */
export function matchesHost(certificate: X509Certificate, host: string): boolean {
  const bare = host.startsWith("[") && host.endsWith("]") ? host.slice(1, -1) : host;
  if (isIP(bare) !== 0) return certificate.checkIP(withoutZone(bare)) !== undefined;
  return certificate.checkHost(bare, { subject: "never", partialWildcards: false }) !== undefined;
}

/** The alternative names of a certificate by kind, as a log line or a comparison wants them. */
export interface AlternativeNames {
  readonly dns: readonly string[];
  readonly ip: readonly string[];
}

/** One name after the other, none left out: one that holds a comma or a quote is written as a JSON string. */
const ENTRY = /(?:, )?([^:,]+):("(?:[^"\\]|\\.)*"|[^,]*)/gy;

export function alternativeNames({ subjectAltName = "" }: X509Certificate): AlternativeNames {
  const dns: string[] = [];
  const ip: string[] = [];
  for (const [, kind, written = ""] of subjectAltName.matchAll(ENTRY)) {
    const name = written.startsWith('"') ? (JSON.parse(written) as string) : written;
    if (kind === "DNS") dns.push(name);
    if (kind === "IP Address") ip.push(name);
  }
  return { dns, ip };
}
