/** The names in a certificate: its hosts, its common name, and the flags that restrict them. */
import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { UsageError } from "#lib/errors.ts";
import { withoutBrackets } from "#lib/host-port.ts";
import { withoutZone } from "#lib/ipv6-zone.ts";
import { toLegacyCertificate } from "#lib/node-tls.ts";

// ---- hosts
// Matches hosts against a certificate's subject alternative names. Like Go and unlike Node, it never falls back to the
// common name. Source: Go `crypto/x509` `Certificate.VerifyHostname`, RFC 6125 §6.4.

/**
 * Whether the certificate is valid for a host.
 * @param host A name or an IP address. An IPv6 address may be in brackets.
 */
export function matchesHost(certificate: X509Certificate, host: string): boolean {
  const bare = withoutBrackets(host);
  if (isIP(bare) !== 0) return certificate.checkIP(withoutZone(bare)) !== undefined;
  // OpenSSL's own check would reject an absolute name, `*.internal`, and a wildcard for a name with an underscore.
  const name = bare.toLowerCase().replace(/\.$/, "");
  const patterns = [name, name.replace(/^[\w-]+(?=\.)/, "*")];
  return parseAlternativeNames(certificate).dns.some((each) => patterns.includes(each.toLowerCase()));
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

/** The part of Node's legacy certificate object that holds the name. */
interface NamedCertificate {
  readonly subject?: { readonly CN?: string | readonly string[] | undefined };
}

/**
 * The name that identifies a certificate's holder. Source: Go `crypto/x509/pkix` `FillFromRDNSequence`.
 * Returns a certificate's common name. If it has several, the last one counts, as in Go. Allow lists and authentication
 * must agree on this.
 */
export function getCommonName({ subject }: NamedCertificate): string | undefined {
  const name = subject?.CN;
  return typeof name === "string" ? name : name?.at(-1);
}

// ---- allowed names
// Restricts trusted certificates by name, for `--peer-cert-allowed-cn` and related flags. The restriction applies to
// both clients and servers. Source: etcd `client/pkg/transport/listener.go` `baseConfig`.

/** At most one list may have entries. Two empty lists allow every name. */
export interface AllowedNames {
  readonly commonNames: readonly string[];
  readonly hostnames: readonly string[];
}

/**
 * Returns a function that throws etcd's error for a certificate whose name is not allowed, or undefined if all names
 * are allowed.
 * @throws UsageError if both lists are given.
 */
export function createNameCheck({
  commonNames,
  hostnames,
}: AllowedNames): ((certificate: X509Certificate) => void) | undefined {
  if (commonNames.length > 0 && hostnames.length > 0) {
    throw new UsageError(
      `AllowedCNs and AllowedHostnames are mutually exclusive (cns=${formatGoList(commonNames)}, hostnames=${formatGoList(hostnames)})`,
      { advice: "give only one of the two flags" },
    );
  }
  if (commonNames.length === 0 && hostnames.length === 0) return undefined;
  return (certificate) => {
    const allowed =
      commonNames.length > 0
        ? commonNames.includes(getCommonName(toLegacyCertificate(certificate)) ?? "")
        : hostnames.some((host) => matchesHost(certificate, host));
    if (!allowed) throw new Error("client certificate authentication failed");
  };
}

/** Formats names like Go's `%q`. */
export const formatGoList = (names: readonly string[]): string =>
  `[${names.map((name) => JSON.stringify(name)).join(" ")}]`;
