/** Where a proxy learns of its cluster, apart from its cluster file and the members themselves. */

import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId, computeMemberId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { systemResolver } from "#lib/resolver.ts";
import { findSrvMembers } from "./srv-members.ts";

export interface ClusterSource {
  /**
   * Finds the peer URLs for the first start. It is not called if there is a cluster file, because the discovery token
   * may have expired since.
   */
  readonly findPeers: () => Promise<TokenPeers>;
  /** Identifies the token that `quorate join` was given. A cluster file with another origin is ignored. */
  readonly origin?: string | undefined;
  /** Returns the peer URLs that the SRV records list now. */
  readonly lookUpSrv?: (() => Promise<readonly string[]>) | undefined;
  /** Returns the members that an open token or a DNS token knows now, or undefined if its service does not say. */
  readonly lookUpToken?: (() => Promise<TokenPeers | undefined>) | undefined;
  /**
   * Returns the cluster of a join URL's newest verified report, without waiting for the service.
   * @param isLost Whether the proxy has no cluster, and should look for a newer report more often.
   */
  readonly readReport?:
    | ((isLost: boolean) => { readonly clusterId: bigint; readonly peerUrls: readonly string[] } | undefined)
    | undefined;
}

export function toFirstPeers({ members, token }: Omit<InitialCluster, "text">): TokenPeers {
  const urlLists = [...members.values()];
  return {
    peerUrls: urlLists.flat().toSorted(),
    foundersId: computeClusterId(urlLists.map((urls) => computeMemberId(urls, token))),
  };
}

/** Returns a function that looks up `--discovery-srv` once and quietly, or undefined without that flag. */
export function createSrvLookup(config: NodeConfig): ClusterSource["lookUpSrv"] {
  if (config.discoverySrv === "") return undefined;
  const tools = { names: systemResolver, addresses: systemResolver, logger: silentLogger };
  return async () => [...(await findSrvMembers(config, "proxy", tools)).members.values()].flat();
}

export const CHECK_MEMBERS =
  "check that the members are running, and that the proxy can reach their peer and client URLs with a certificate " +
  "that they accept";

/** Returns the ways out for a proxy that finds no cluster. The harmless one comes first. */
export function adviseOnRefusal(
  source: Omit<ClusterSource, "findPeers">,
  file: { readonly path: string; readonly exists: boolean },
): string {
  if (source.readReport !== undefined)
    return `${CHECK_MEMBERS}; see \`quorate status\`; the proxy follows \`quorate recover\` by itself`;
  const forget = file.exists ? `delete ${file.path}, ` : "";
  const restart =
    source.lookUpSrv === undefined
      ? "as `quorate node --proxy=on --initial-cluster=NAME=PEER_URL,…`, with the current members and its other flags"
      : "once the SRV records list the current members";
  const sync =
    source.lookUpToken === undefined
      ? ""
      : "; the token is enough instead of that list, once its service sees the cluster or you have run `quorate token sync`";
  return `${CHECK_MEMBERS}; if the cluster has been replaced or has other members now, stop the proxy, ${forget}and start it again ${restart}${sync}`;
}
