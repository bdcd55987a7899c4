/** Compares a member's `--initial-cluster` with its data, its network, and the settings of the other members. */

import type { NodeConfig } from "#etcd/config/node-config.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { proxyFor } from "#wire/client/proxy-for.ts";
import type { DiskFacts } from "../ask/disk.ts";
import type { Launch, LaunchSite } from "../files/launch.ts";
import { error, type Finding, moveAway, unchecked } from "../finding.ts";
import { hostOf, listedMembers, reachOf } from "../hosts.ts";
import { listedClusterId, usesDiscovery } from "../try/bootstrap.ts";

/**
 * Reports data from a single-member cluster if the settings describe a larger cluster. The usual cause is a package
 * that started etcd before it was configured.
 */
export function* judgeOldData(
  config: NodeConfig,
  { dataDir, members }: DiskFacts,
  peerCount: number,
): Generator<Finding> {
  const listed = listedMembers(config.initialCluster);
  if (
    members?.added === 1 &&
    (listed.length > 1 || (config.discoverySrv !== "" && peerCount > config.advertisePeerUrls.length))
  ) {
    const flag = listed.length > 1 ? "--initial-cluster" : "--discovery-srv";
    yield error(
      "data_dir_old",
      `${dataDir} belongs to an earlier single-member cluster, so the member ignores ${flag}`,
      moveAway(dataDir),
    );
  }
}

/** Checks the peer URLs of a member in a container or on another machine, where doctor cannot try them. */
export function* judgeNetwork(config: NodeConfig, { network, hosts }: LaunchSite): Generator<Finding> {
  const listed = listedMembers(config.initialCluster);
  if (network === "local" || (listed.length < 2 && !usesDiscovery(config))) return;
  const urls = [...config.advertisePeerUrls, ...listed.flatMap((each) => each.urls)];
  // If only some URLs are unreachable, `assessReach` reports them.
  if (urls.every((url) => reachOf(url) !== "network"))
    yield error(
      "address_unreachable",
      `${config.name} advertises ${config.advertisePeerUrls.join(", ")}, which other containers and machines cannot reach`,
      "set --initial-advertise-peer-urls to a name or address that the other members can reach",
    );
  for (const host of new Set(urls.map(hostOf))) {
    if (hosts !== undefined && !/[.:]|^localhost$/.test(host) && !hosts.has(host.toLowerCase()))
      yield error(
        "peer_nameless",
        `the host ${host} is not a service, container name or alias in this file`,
        `use one of ${[...hosts.keys()].join(", ")}`,
      );
  }
}

/**
 * Reports settings that conflict with those of other members of the same cluster.
 * @param earlier The members before this one in the report, so that each conflict is reported once.
 */
export function* judgeAgreement(config: NodeConfig, earlier: readonly NodeConfig[]): Generator<Finding> {
  const urlsOf = ({ initialCluster }: NodeConfig): readonly string[] =>
    listedMembers(initialCluster).flatMap(({ urls }) => urls);
  const tokenOf = ({ discovery, discoveryV3 }: NodeConfig): string => discoveryV3?.token ?? discovery;
  const related = earlier.filter((other) =>
    tokenOf(config) === ""
      ? urlsOf(config).length + urlsOf(other).length > 2 &&
        urlsOf(other).some((url) => urlsOf(config).includes(url))
      : tokenOf(other) === tokenOf(config),
  );
  if (related.some(({ name }) => name === config.name))
    yield error("duplicate_name", `two members are named ${config.name}`, "give each member its own --name");
  const first = related.find(({ initialClusterState }) => initialClusterState === "new");
  if (
    first === undefined ||
    config.initialClusterState !== "new" ||
    listedClusterId(first) === listedClusterId(config)
  )
    return;
  const flag =
    first.initialClusterToken === config.initialClusterToken
      ? "--initial-cluster"
      : "--initial-cluster-token";
  yield error(
    "clusters_differ",
    `${config.name} and ${first.name} differ in ${flag}, so they reject each other ("cluster ID mismatch")`,
    `use the same ${flag} for all members`,
  );
}

/**
 * Reports a proxy that doctor's checks would miss. etcd sends peer traffic through the proxy in its environment, while
 * doctor and quorate connect directly.
 */
export function* judgeProxy(config: NodeConfig, { program, environment }: Launch): Generator<Finding> {
  const others = listedMembers(config.initialCluster)
    .filter(({ name }) => name !== config.name)
    .flatMap(({ urls }) => urls);
  const hosts = others
    .map(parseUrl)
    .filter(
      ({ scheme, host, port }) =>
        scheme.startsWith("http") &&
        proxyFor(host, port, environment, scheme === "https" ? "HTTPS_PROXY" : "HTTP_PROXY") !== undefined,
    )
    .map(({ host }) => host);
  if (program !== "quorate" && hosts.length > 0)
    yield unchecked(
      "peers_through_proxy",
      "etcd would reach its peers through the HTTP proxy in its environment, but doctor connects directly",
      `set NO_PROXY=${[...new Set(hosts)].join(",")} for the member`,
    );
}
