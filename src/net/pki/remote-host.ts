/**
 * Checks that a client connects from a host in its certificate: by IP address, or by reverse or forward DNS lookup. A
 * certificate without alternative names is accepted from any host.
 * Source: etcd `client/pkg/transport/listener_tls.go` `checkCertSAN`.
 */
import type { X509Certificate } from "node:crypto";
import { getErrorMessage } from "#lib/errors.ts";
import { normalizeAddress } from "#lib/networks.ts";
import { resolveReverse, systemResolver } from "#lib/resolver.ts";
import { formatGoList, matchesHost, parseAlternativeNames } from "./certificate-names.ts";

/** DNS lookups, which tests replace. */
export interface HostResolver {
  /** Returns the names of an address. */
  reverse(address: string): Promise<readonly string[]>;
  addresses(name: string): Promise<readonly string[]>;
}

const DNS: HostResolver = {
  reverse: resolveReverse,
  addresses: (name) => systemResolver.addresses(name),
};

/**
 * Rejects with etcd's error message if the certificate does not match the client's address.
 * @param address The remote address of the client's socket.
 */
export async function checkRemoteHost(
  certificate: X509Certificate,
  address: string,
  resolver: HostResolver = DNS,
): Promise<void> {
  const { dns, ip } = parseAlternativeNames(certificate);
  const host = normalizeAddress(address);
  if (ip.length > 0) {
    if (matchesHost(certificate, host)) return;
    if (dns.length === 0) throw new Error(`x509: certificate is valid for ${ip.join(", ")}, not ${host}`);
  }
  if (dns.length === 0) return;
  const problem = await findDnsMismatch(dns, host, resolver);
  if (problem === undefined) return;
  throw new Error(`tls: "${host}" does not match any of DNSNames ${formatGoList(dns)}${problem}`);
}

/**
 * Checks a certificate's DNS names against an address.
 * @returns undefined if a name matches. Otherwise it returns a suffix for the error message: the last DNS error in
 * parentheses, or an empty string.
 */
async function findDnsMismatch(
  dns: readonly string[],
  host: string,
  resolver: HostResolver,
): Promise<string | undefined> {
  const suffixes = dns.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  const exact = dns.filter((name) => !name.startsWith("*."));
  let problem = "";
  try {
    const found = (await resolver.reverse(host)).map((name) => name.replace(/\.$/, ""));
    if (found.some((name) => exact.includes(name) || suffixes.some((suffix) => name.endsWith(suffix))))
      return undefined;
  } catch (error) {
    problem = ` (${getErrorMessage(error)})`;
  }
  for (const name of exact) {
    try {
      if ((await resolver.addresses(name)).includes(host)) return undefined;
    } catch (error) {
      problem = ` (${getErrorMessage(error)})`;
    }
  }
  return problem;
}
