/** Compares a member's `--initial-cluster` with its data and with the settings of the other members. */

import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { parseUrl } from "#lib/flags/go-url.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { chooseProxyLikeGo } from "#net/client/choose-proxy.ts";
import type { DiskFacts } from "../collect/disk.ts";
import { computeListedClusterId } from "../dry-run/bootstrap.ts";
import type { InspectedLaunch } from "../files/launch.ts";
import { adviseMovingData, error, type Finding, unchecked } from "../finding.ts";
import { parseListedMembers } from "../hosts.ts";

/**
 * Reports data from a single-member cluster if the settings describe a larger cluster. The usual cause is a package
 * that started etcd before it was configured.
 */
export function* assessOldData(
  config: NodeConfig,
  { dataDir, members }: DiskFacts,
  peerCount: number,
): Generator<Finding> {
  const listed = parseListedMembers(config.initialCluster);
  if (
    members?.added === 1 &&
    (listed.length > 1 || (config.discoverySrv !== "" && peerCount > config.advertisePeerUrls.length))
  ) {
    const flag = listed.length > 1 ? "--initial-cluster" : "--discovery-srv";
    yield error(
      "data_dir_old",
      `${dataDir} belongs to an earlier single-member cluster, so the member ignores ${flag}`,
      `if that cluster is in use, add the other members to it (see \`quorate docs bootstrap/members add-a-member\`); ${adviseMovingData(dataDir)}`,
    );
  }
}

/**
 * Reports settings that conflict with those of other members of the same cluster.
 * @param earlier The members before this one in the report, so that each conflict is reported once.
 */
export function* assessAgreement(config: NodeConfig, earlier: readonly NodeConfig[]): Generator<Finding> {
  const listUrls = ({ initialCluster }: NodeConfig): readonly string[] =>
    parseListedMembers(initialCluster).flatMap(({ urls }) => urls);
  const getToken = ({ discovery, discoveryV3 }: NodeConfig): string => discoveryV3?.token ?? discovery;
  const related = earlier.filter((other) =>
    getToken(config) === ""
      ? listUrls(config).length + listUrls(other).length > 2 &&
        listUrls(other).some((url) => listUrls(config).includes(url))
      : getToken(other) === getToken(config),
  );
  if (related.some(({ name }) => name === config.name))
    yield error("duplicate_name", `two members are named ${config.name}`, "give each member its own --name");
  const first = related.find(({ initialClusterState }) => initialClusterState === "new");
  if (
    first === undefined ||
    config.initialClusterState !== "new" ||
    computeListedClusterId(first) === computeListedClusterId(config)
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
export function* assessProxy(
  config: NodeConfig,
  { program, environment }: InspectedLaunch,
): Generator<Finding> {
  const others = parseListedMembers(config.initialCluster)
    .filter(({ name }) => name !== config.name)
    .flatMap(({ urls }) => urls);
  const hosts = others
    .map(parseUrl)
    .filter(
      ({ scheme, host, port }) =>
        scheme.startsWith("http") &&
        chooseProxyLikeGo(host, port, environment, scheme === "https" ? "HTTPS_PROXY" : "HTTP_PROXY") !==
          undefined,
    )
    .map(({ host }) => host);
  if (program !== "quorate" && hosts.length > 0)
    yield unchecked(
      "peers_through_proxy",
      "etcd would reach its peers through the HTTP proxy in its environment, but doctor connects directly",
      `set NO_PROXY=${quoteForShell([...new Set(hosts)].join(","))} for the member`,
    );
}
