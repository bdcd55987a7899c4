/** Runs the checks that the node makes at its first start. None of them registers or writes anything. */

import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId, computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { systemResolver } from "#lib/resolver.ts";
import { checkJoinsWithoutToken } from "#node/bootstrap/bootstrap.ts";
import { checkAdvertised, checkUnique, parseStaticCluster } from "#node/bootstrap/cluster-checks.ts";
import { matchMembers } from "#node/bootstrap/join-existing.ts";
import { findUrlDifference } from "#node/bootstrap/same-urls.ts";
import { error, type Finding, requireExpectedError } from "../finding.ts";
import type { FindingCode } from "../finding-code.ts";
import { parseListedMembers } from "../hosts.ts";

const AS_PRINTED = "start the member with the settings that `etcdctl member add` printed";

/** Doctor's code and advice for each code of the node's errors. */
const FINDINGS: Partial<Record<ErrorCode, readonly [code: FindingCode, fix: string]>> = {
  initial_cluster: [
    "initial_cluster",
    "use the form --initial-cluster=infra1=http://10.0.1.11:2380,infra2=http://10.0.1.12:2380,…",
  ],
  local_name: [
    "name_not_in_cluster",
    "set --name to this member's name in --initial-cluster, and remove any spaces from the list",
  ],
  advertise_mismatch: ["own_url_differs", "use the same URL in both flags, including scheme and port"],
  duplicate_url: ["duplicate_url", "correct --initial-cluster on all members"],
};

/** Returns the ID of the cluster that `--initial-cluster` and its token would create. */
export function computeListedClusterId({ initialCluster, initialClusterToken }: NodeConfig): bigint {
  return computeClusterId(
    parseListedMembers(initialCluster).map(({ urls }) => computeMemberId(urls, initialClusterToken)),
  );
}

const usesDiscovery = ({ discovery, discoverySrv, discoveryV3 }: NodeConfig): boolean =>
  discovery !== "" || discoverySrv !== "" || discoveryV3 !== undefined;

/** Validates the bootstrap settings. Returns at most one finding, because a start ends at its first error. */
export function tryFirstStart(config: NodeConfig, isProxy: boolean): Promise<readonly Finding[]> {
  return attempt(async () => {
    if (!isProxy) checkJoinsWithoutToken(config);
    if (usesDiscovery(config)) return;
    const cluster = parseStaticCluster(config.initialCluster, config.initialClusterToken);
    checkUnique(cluster);
    if (isProxy) return;
    await checkAdvertised(cluster, config.name, config.advertisePeerUrls, systemResolver);
  });
}

/** Compares a member that has no data with the running cluster that it would join. */
export async function tryJoin(config: NodeConfig, running: Cluster): Promise<readonly Finding[]> {
  const { name, initialCluster, initialClusterToken, initialClusterState } = config;
  const urls = usesDiscovery(config)
    ? config.advertisePeerUrls
    : parseListedMembers(initialCluster).find((each) => each.name === name)?.urls;
  if (urls === undefined) return [];
  const differences = await Promise.all(
    running.members.map(({ peerUrls }) => findUrlDifference(urls, peerUrls, systemResolver)),
  );
  const own = running.members[differences.indexOf(undefined)];
  const add = `\`etcdctl member add ${quoteForShell(name)} --peer-urls=${quoteForShell(urls.join(","))}\`, and start the member with the settings that it prints`;
  if (own === undefined)
    return [
      error(
        "not_a_member",
        `the cluster is already running, and ${name} (${urls.join(", ")}) is not one of its members`,
        `run ${add}`,
      ),
    ];
  if (own.clientUrls.length > 0)
    return [
      error(
        "member_lost_data",
        `${own.name} has already been bootstrapped at ${urls.join(", ")}, but ${config.dataDir} has no write-ahead log`,
        `correct --data-dir; if the data is lost, run \`etcdctl member remove ${quoteForShell(formatId(own.id))}\`, then ${add}`,
      ),
    ];
  if (initialClusterState === "new" && own.name === "")
    return [
      error(
        "state_not_existing",
        `${name} was added to a running cluster, but would create a new one ("cluster ID mismatch")`,
        "set --initial-cluster-state=existing",
      ),
    ];
  if (usesDiscovery(config)) return [];
  if (initialClusterState === "existing")
    return attempt(() =>
      matchMembers(running.members, parseStaticCluster(initialCluster, initialClusterToken), systemResolver),
    );
  if (computeListedClusterId(config) === running.clusterId) return [];
  const flag =
    computeMemberId(urls, initialClusterToken) === own.id ? "--initial-cluster" : "--initial-cluster-token";
  return [
    error(
      "clusters_differ",
      `${name} would create cluster ${formatId(computeListedClusterId(config))}, but the others are in ${formatId(running.clusterId)} ("cluster ID mismatch")`,
      `use the same ${flag} as the other members`,
    ),
  ];
}

async function attempt(check: () => Promise<unknown>): Promise<readonly Finding[]> {
  try {
    await check();
    return [];
  } catch (failure) {
    const { code, message } = requireExpectedError(failure);
    const [ownCode, fix] = FINDINGS[code] ?? [code, AS_PRINTED];
    return [error(ownCode, message, fix)];
  }
}
