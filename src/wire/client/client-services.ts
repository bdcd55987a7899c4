/**
 * Finds a cluster's client URLs in DNS: `_etcd-client-ssl._tcp.DOMAIN` with TLS, `_etcd-client._tcp.DOMAIN` without.
 * Source: etcd `client/pkg/srv/srv.go` (GetClient).
 */

import { type SrvRecord } from "node:dns";
import { resolveSrv } from "node:dns/promises";
import { EnvironmentError } from "#lib/errors.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { lookupFailure } from "./resolver.ts";

export interface ClientService {
  readonly host: string;
  readonly port: number;
  readonly priority: number;
  readonly weight: number;
  /** `https://host:port` */
  readonly url: string;
}

const SERVICES = [
  ["https", "etcd-client-ssl"],
  ["http", "etcd-client"],
] as const;

/**
 * @param suffix Appended to the service name; empty for none.
 * @throws EnvironmentError srv_lookup: the domain has no such records.
 */
export async function clientServices(
  domain: string,
  suffix: string,
  lookup: (name: string) => Promise<readonly SrvRecord[]> = resolveSrv,
): Promise<readonly ClientService[]> {
  const found: ClientService[] = [];
  const failures: string[] = [];
  for (const [scheme, base] of SERVICES) {
    const owner = `_${base}${suffix === "" ? "" : `-${suffix}`}._tcp.${domain}`;
    try {
      const records = await lookup(owner);
      for (const { name, port, priority, weight } of records) {
        const host = name.replace(/\.$/, "");
        found.push({ host, port, priority, weight, url: `${scheme}://${joinHostPort(host, port)}` });
      }
    } catch (error) {
      failures.push(lookupFailure(owner, error));
    }
  }
  if (failures.length < SERVICES.length) return found;
  throw new EnvironmentError("srv_lookup", `dns lookup errors: ${failures.join(" and ")}`);
}
