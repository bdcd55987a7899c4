/** Chooses a cluster as the examined proxy does, without writing its cluster file. */

import { join } from "node:path";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { ClientTls } from "#net/pki/tls.ts";
import { getDiscoveryToken, loadTokenLookup } from "#node/bootstrap/bootstrap.ts";
import { adviseOnRefusal, createSrvLookup, toFirstPeers } from "#node/bootstrap/cluster-source.ts";
import { ClusterFile, type KnownCluster } from "#node/proxy/cluster-file.ts";
import { Peers } from "#node/proxy/peers.ts";
import type { FoundingPeers } from "../diagnose-cluster.ts";
import { error, type ReportSection, requireExpectedError } from "../finding.ts";

export interface ProxyReport {
  readonly section: ReportSection;
  /** The peers to examine next. The members may all have changed since the proxy got its flags. */
  readonly peers: FoundingPeers["peers"];
}

/**
 * Returns undefined if the proxy would still wait for its token or its records, which other sections report.
 * @param found The peers that the proxy's flags lead to.
 * @param tls The TLS settings for peer URLs.
 */
export async function tryProxy(
  config: NodeConfig,
  found: FoundingPeers,
  tls: ClientTls,
  timeoutMs: number,
): Promise<ProxyReport | undefined> {
  const file = new ClusterFile(join(config.dataDir, "proxy"));
  const reportRefusal = (problem: string, advice: string): ProxyReport => ({
    section: {
      name: "proxy",
      seen: "not forwarding",
      findings: [error("proxy_without_cluster", problem, advice)],
    },
    peers: found.peers,
  });
  let known: KnownCluster;
  try {
    known =
      file.read() ??
      (found.isIncomplete
        ? { peerUrls: [] }
        : { ...(found.tokenPeers ?? listFirstPeers(config, found)), isFirstStart: true });
  } catch (failure) {
    return reportRefusal(
      requireExpectedError(failure).message,
      `check the permissions and the content of ${file.path}`,
    );
  }
  if (known.peerUrls.length === 0) return undefined;
  const lookUpSrv = createSrvLookup(config);
  const peers = new Peers({ tls: tls.options, timeoutMs });
  let choice = await peers.survey(known, { lookUpSrv });
  if (choice.type === "refuse" && file.exists && found.tokenPeers !== undefined) {
    const updated = await peers.applyToken(known, found.tokenPeers);
    if (updated !== known) choice = await peers.survey(updated, {});
  }
  if (choice.type === "refuse") {
    const lookUpToken = await loadTokenLookup(config, new AbortController().signal);
    return reportRefusal(choice.problem, adviseOnRefusal({ lookUpSrv, lookUpToken }, file));
  }
  const { clusterId, members } = choice.cluster;
  return {
    section: { name: "proxy", seen: `forwards to cluster ${formatId(clusterId)}`, findings: [] },
    peers: members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => ({ name, url }))),
  };
}

function listFirstPeers(config: NodeConfig, { peers }: FoundingPeers): KnownCluster {
  const members = new Map<string, string[]>();
  for (const { name, url } of peers) members.getOrInsert(name, []).push(url);
  return toFirstPeers({ members, token: getDiscoveryToken(config) || config.initialClusterToken });
}
