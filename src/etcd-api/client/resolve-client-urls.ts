/**
 * Finds a cluster's client URLs in DNS: `_etcd-client-ssl._tcp.DOMAIN` with TLS, `_etcd-client._tcp.DOMAIN` without.
 * Source: etcd `client/pkg/srv/srv.go` (GetClient).
 */

import { EnvironmentError } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { describeLookupFailure, systemResolver } from "#lib/resolver.ts";

const SERVICES = [
  ["https", "etcd-client-ssl"],
  ["http", "etcd-client"],
] as const;

/**
 * Looks up the client URLs of a domain, in the form `https://host:port`.
 * @param suffix Appended to the service name; empty for none.
 * @throws EnvironmentError srv_lookup: the domain has no such records.
 */
export async function resolveClientUrls(domain: string, suffix: string): Promise<readonly string[]> {
  const found: string[] = [];
  const failures: string[] = [];
  for (const [scheme, base] of SERVICES) {
    const owner = `_${base}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
    try {
      for (const { target, port } of await systemResolver.services(owner))
        found.push(`${scheme}://${joinHostPort(target.replace(/\.$/, ""), port)}`);
    } catch (error) {
      failures.push(describeLookupFailure(owner, error));
    }
  }
  if (failures.length < SERVICES.length) return found;
  throw new EnvironmentError("srv_lookup", `dns lookup errors: ${failures.join(" and ")}`);
}
