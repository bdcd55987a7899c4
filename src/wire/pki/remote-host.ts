/**
 * Whether a client comes from where its certificate says: its address is among the certificate's, or one of the
 * certificate's names is its address's, asked of DNS in both directions. A certificate without alternative names may
 * come from anywhere. Source: etcd `client/pkg/transport/listener_tls.go` `checkCertSAN`.
 */
import type { X509Certificate } from "node:crypto";
import { lookup, reverse } from "node:dns/promises";
import { messageOf } from "../../lib/errors.ts";
import { withoutZone } from "../../lib/ipv6-zone.ts";
import { alternativeNames, matchesHost } from "./host-name.ts";

/** What is asked of DNS; tests answer themselves. */
export interface HostResolver {
  /** HostResolver of an address. */
  reverse(address: string): Promise<readonly string[]>;
  /** Addresses of a name. */
  addresses(name: string): Promise<readonly string[]>;
}

const DNS: HostResolver = {
  reverse,
  addresses: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
};

/** An IPv4 client of an IPv6 socket. */
const MAPPED = /^::ffff:(?=\d+\.)/i;

/** Rejects with the reason, in etcd's words. @param address The client's, as its socket says. */
export async function checkRemoteHost(
  certificate: X509Certificate,
  address: string,
  names: HostResolver = DNS,
): Promise<void> {
  const { dns, ip } = alternativeNames(certificate);
  const host = withoutZone(address).replace(MAPPED, "");
  if (ip.length > 0) {
    if (matchesHost(certificate, host)) return;
    if (dns.length === 0) throw new Error(`x509: certificate is valid for ${ip.join(", ")}, not ${host}`);
  }
  if (dns.length === 0) return;
  const problem = await findAmong(dns, host, names);
  if (problem === undefined) return;
  const list = dns.map((name) => JSON.stringify(name)).join(" ");
  throw new Error(`tls: "${host}" does not match any of DNSNames [${list}]${problem}`);
}

/** @returns undefined when one of the names is the address's, else what DNS had against it, in brackets, or nothing. */
async function findAmong(
  dns: readonly string[],
  host: string,
  names: HostResolver,
): Promise<string | undefined> {
  const suffixes = dns.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  const whole = dns.filter((name) => !name.startsWith("*."));
  let problem = "";
  try {
    const found = (await names.reverse(host)).map((name) => name.replace(/\.$/, ""));
    if (found.some((name) => whole.includes(name) || suffixes.some((suffix) => name.endsWith(suffix))))
      return undefined;
  } catch (error) {
    problem = ` (${messageOf(error)})`;
  }
  for (const name of whole) {
    try {
      if ((await names.addresses(name)).includes(host)) return undefined;
    } catch (error) {
      problem = ` (${messageOf(error)})`;
    }
  }
  return problem;
}
