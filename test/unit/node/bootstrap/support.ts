/** Fakes for DNS and for the peers that a bootstrap queries. */

import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { createLogger } from "#lib/log/logger.ts";
import type { NameResolver, ServiceRecord } from "#lib/resolver.ts";
import type { ClusterClient } from "#node/bootstrap/cluster-client.ts";

export interface Line {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

export function createRecordingLogger(): { readonly logger: Logger; readonly lines: Line[] } {
  const lines: Line[] = [];
  return { logger: createLogger("debug", (line) => lines.push(JSON.parse(line) as Line)), lines };
}

export function dnsError(code: string): Error {
  return Object.assign(new Error(`query failed ${code}`), { code });
}

/**
 * Fakes a resolver that maps `_service._tcp.domain` to `target:port`, and hosts to addresses. Other names do not exist.
 */
export function fakeResolver(
  services: Readonly<Record<string, readonly string[]>>,
  hosts: Readonly<Record<string, readonly string[]>>,
): NameResolver {
  return {
    services(name) {
      const records = services[name];
      if (records === undefined) return Promise.reject(dnsError("ENOTFOUND"));
      return Promise.resolve(
        records.map((text): ServiceRecord => {
          const at = text.lastIndexOf(":");
          return { priority: 0, target: text.slice(0, at), port: Number(text.slice(at + 1)) };
        }),
      );
    },
    texts: () => Promise.reject(dnsError("ENODATA")),
    addresses(host) {
      if (/^[\d.]+$|:/.test(host)) return Promise.resolve([host]);
      const found = hosts[host];
      return found === undefined ? Promise.reject(dnsError("ENOTFOUND")) : Promise.resolve(found);
    },
  };
}

export function member(
  id: bigint,
  peerUrls: readonly string[],
  name = "",
  clientUrls: readonly string[] = [],
): Member {
  return { id, peerUrls, isLearner: false, name, clientUrls };
}

export interface RunningMember {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  readonly cluster?: string;
  readonly downgrade?: boolean;
}

/** Fakes a client for the members that run at these peer URLs. It records its requests in `asked`. */
export function fakeClusterClient(
  at: Readonly<Record<string, RunningMember>>,
): ClusterClient & { readonly asked: string[] } {
  const asked: string[] = [];
  const respond = <T>(url: string, path: string, select: (found: RunningMember) => T): Promise<T> => {
    asked.push(`${url}${path}`);
    const found = at[url];
    return found === undefined
      ? Promise.reject(new Error("connection refused"))
      : Promise.resolve(select(found));
  };
  return {
    asked,
    fetchMembers: (url) => respond(url, "/members", ({ clusterId, members }) => ({ clusterId, members })),
    fetchVersion: (url) =>
      respond(url, "/version", ({ cluster = "3.5.0" }) => ({ server: "3.5.16", cluster })),
    isDowngradeEnabled: (url) => respond(url, "/downgrade/enabled", ({ downgrade = false }) => downgrade),
  };
}

export const NOBODY: ClusterClient = fakeClusterClient({});
