/**
 * Decides how a node without data starts. It founds a cluster from a static list, DNS or a discovery token, joins a
 * running cluster, or becomes a proxy. Source: etcd `server/etcdserver/server.go` (NewServer),
 * `server/etcdmain/etcd.go`.
 */

import type { Logger } from "pino";
import {
  buildInitialCluster,
  type InitialCluster,
} from "#discovery-api/client/registration/initial-cluster.ts";
import { ClusterFullError, checkMemberName } from "#discovery-api/client/registration/rules.ts";
import {
  bootstrapWithToken,
  type RegistrationMark,
  type TokenProtocol,
} from "#discovery-api/client/registration/token-protocol.ts";
import { adviseOnWrongFounder } from "#discovery-api/messages/boot-advice.ts";
import type { TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { explainUnstartedFounder } from "#etcd-api/peers/unstarted-founder.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { getNewestSupportedVersion } from "#etcd-core/cluster/presented-version.ts";
import { looksLikeJoinUrl } from "#etcd-core/config/agent-only.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { DEFAULT_NAME } from "#etcd-core/config/node-flags.ts";
import { openRegistrationMark, removeRegistrationMark } from "#etcd-core/data-dir/registration-mark.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { EnvironmentError, hasCode, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { NameResolver } from "#lib/resolver.ts";
import { RetryingResolver } from "#net/client/retrying-resolver.ts";
import { checkAdvertised, checkUnique, getOwnPeerUrls, parseStaticCluster } from "./cluster-checks.ts";
import type { ClusterClient } from "./cluster-client.ts";
import { type ClusterSource, toFirstPeers } from "./cluster-source.ts";
import { joinExisting } from "./join-existing.ts";
import { findSrvMembers } from "./srv-members.ts";
import { waitForServerRecords } from "./wait-for-server-records.ts";

export type Bootstrap =
  | {
      readonly type: "member";
      readonly memberId: bigint;
      readonly clusterId: bigint;
      /** A founding member writes the founding entries; one that joins a running cluster starts with an empty log. */
      readonly isNew: boolean;
      /** All members, including this one. When joining, the IDs come from the running cluster. */
      readonly members: readonly Member[];
    }
  /** The token's cluster is full, so the node becomes a proxy (`--discovery-fallback`). */
  | ({ readonly type: "proxy" } & TokenPeers);

interface LookupTools {
  readonly names: NameResolver;
  readonly logger: Logger;
  /** Cancels the bootstrap, which otherwise has no time limit. */
  readonly signal: AbortSignal;
}

/** A proxy needs no peer client, because it queries members over its own connections. */
export interface BootstrapTools extends LookupTools {
  readonly client: ClusterClient;
}

/**
 * The time limit for asking a peer whether the cluster is already running. Source: etcd `config.go` (BootstrapTimeout).
 */
const FOUNDED_TIMEOUT_MS = 1000;
/** The errors that a node can get when the cluster is full. */
const EXTRA_ERRORS = new Set(["cluster_full", "duplicate_id", "refused_by_service"]);

/**
 * Decides whether this node founds a cluster, joins one, or becomes a proxy.
 * @throws RefusedError with etcd's message and advice, or the abort reason of `signal`.
 */
export async function bootstrap(config: NodeConfig, tools: BootstrapTools): Promise<Bootstrap> {
  checkJoinsWithoutToken(config);
  // etcd accepts an empty name in a static list.
  if (config.name !== "" || getDiscoveryToken(config) !== "") checkMemberName(config.name);
  await waitForServerRecords(config, tools);
  const addresses = new RetryingResolver(tools.names, tools.logger, tools.signal);
  if (config.initialClusterState === "existing") {
    const cluster = await resolveInitialCluster(config, "member", addresses, tools);
    const newestVersion = getNewestSupportedVersion(config.pinnedVersion);
    const joined = await joinExisting(cluster, config.name, { ...tools, resolver: addresses }, newestVersion);
    return { type: "member", isNew: false, ...joined };
  }
  const own: InitialCluster = {
    text: config.name,
    token: getDiscoveryToken(config),
    members: new Map([[config.name, config.advertisePeerUrls.toSorted()]]),
  };
  const isGiven = getDiscoveryToken(config) === "";
  const given = isGiven ? await resolveInitialCluster(config, "member", addresses, tools) : own;
  await checkAdvertised(given, config.name, config.advertisePeerUrls, addresses);
  checkUnique(given);
  await checkNotFounded(given, config, tools.client);
  return isGiven ? foundNewCluster(given, config.name) : bootstrapByDiscovery(config, tools);
}

/**
 * Rejects a discovery token together with `--initial-cluster-state existing`, because a token can only create a
 * cluster.
 * @throws RefusedError discovery_existing
 */
export function checkJoinsWithoutToken(config: NodeConfig): void {
  if (config.initialClusterState === "existing" && getDiscoveryToken(config) !== "") {
    throw new RefusedError(
      "discovery_existing",
      `discovery ${config.discovery === "" ? "token" : "URL"} should not be set when joining existing initial cluster`,
      { advice: "use --initial-cluster as `etcdctl member add` printed it" },
    );
  }
}

/** The text that is hashed into every ID: the v3 token or the whole discovery URL. Empty without discovery. */
export function getDiscoveryToken({ discovery, discoveryV3 }: NodeConfig): string {
  return discoveryV3?.token ?? discovery;
}

/** Returns the mark that records this member's registration with its open token. */
export function getRegistrationMark(config: NodeConfig): RegistrationMark {
  const token = getDiscoveryToken(config);
  return openRegistrationMark(config.dataDir, token, computeMemberId(config.advertisePeerUrls, token));
}

/** Finds the peers for a proxy's first start. It throws the same errors as `bootstrap`. */
export async function findProxyPeers(config: NodeConfig, tools: LookupTools): Promise<TokenPeers> {
  await waitForServerRecords(config, tools);
  const addresses = new RetryingResolver(tools.names, tools.logger, tools.signal);
  if (getDiscoveryToken(config) === "")
    return toFirstPeers(await resolveInitialCluster(config, "proxy", addresses, tools));
  try {
    return await findFounders(config, tools);
  } catch (error) {
    // A DNS token rejects both discovery protocols, and only its status lists the members.
    const listed =
      hasCode(error, "refused_by_service") && (await (await loadTokenLookup(config, tools.signal))?.());
    if (!listed) throw error;
    return listed;
  }
}

/** Returns a function that reads the token's status once and quietly, or undefined without an open token or a DNS token. */
export async function loadTokenLookup(
  config: NodeConfig,
  signal: AbortSignal,
): Promise<ClusterSource["lookUpToken"]> {
  if (getDiscoveryToken(config) === "" || looksLikeJoinUrl(config.discovery)) return undefined;
  const { readTokenPeers } = await import("./read-token-status.ts");
  return () => readTokenPeers(config, signal);
}

/** Waits until an open token is complete, and registers the proxy with it. */
async function findFounders(config: NodeConfig, tools: LookupTools): Promise<TokenPeers> {
  const { registerProxy } = await import("./register-proxy.ts");
  const context = { ...tools, mark: getRegistrationMark(config) };
  // `--proxy` is not allowed with a v3 token, so such a proxy has found the token full before, and need not wait.
  const founders =
    config.discoveryV3 === undefined
      ? await bootstrapWithToken(await loadProtocol(config, "observer"), { name: "", peerUrls: [] }, context)
      : await readFounders(config, tools.signal);
  await registerProxy(config, tools.signal);
  return toFirstPeers(founders);
}

/** Reads the members of a full token. @throws the errors of `TokenClient`; EnvironmentError token_behind. */
async function readFounders(config: NodeConfig, signal: AbortSignal): Promise<InitialCluster> {
  const { TokenClient } = await import("#discovery-api/client/token-client.ts");
  const { size, values } = await new TokenClient(config, config.discoveryTls, signal).read();
  if (values.length === size) return buildInitialCluster(values, getDiscoveryToken(config));
  throw new EnvironmentError(
    "token_behind",
    `${config.dataDir} belongs to a proxy, but the token has only ${values.length} of ${size} members`,
    { advice: "start the members first, or use an empty --data-dir to become one" },
  );
}

/** Loads the discovery client on demand, because a node needs it only at its first start. */
async function loadProtocol(config: NodeConfig, role?: "observer"): Promise<TokenProtocol> {
  return config.discoveryV3 === undefined
    ? (await import("#discovery-api/client/v2/protocol.ts")).createV2Protocol(
        config.discovery,
        config.discoveryProxy,
        role,
        config.discoveryTls,
      )
    : (await import("#discovery-api/client/v3/protocol.ts")).createV3Protocol(config.discoveryV3);
}

function resolveInitialCluster(
  config: NodeConfig,
  role: "member" | "proxy",
  addresses: RetryingResolver,
  { names, logger }: LookupTools,
): Promise<InitialCluster> | InitialCluster {
  if (config.discoverySrv === "")
    return parseStaticCluster(config.initialCluster, config.initialClusterToken);
  return findSrvMembers(config, role, { names, addresses, logger });
}

async function bootstrapByDiscovery(config: NodeConfig, tools: BootstrapTools): Promise<Bootstrap> {
  const { logger, signal } = tools;
  const { registerProxy } = await import("./register-proxy.ts");
  const { name, advertisePeerUrls: peerUrls } = config;
  const context = { mark: getRegistrationMark(config), logger, signal };
  try {
    return foundNewCluster(
      await bootstrapWithToken(await loadProtocol(config), { name, peerUrls }, context),
      name,
    );
  } catch (error) {
    if (hasCode(error, "duplicate_id")) await checkNotUnstarted(config, tools);
    if (error instanceof ClusterFullError) checkNotMistypedFounder(config, error);
    if (!(error instanceof RefusedError) || config.discoveryFallback !== "proxy") throw error;
    if (!EXTRA_ERRORS.has(error.code)) throw error;
    // The service may have rejected this node after another one took the last place, and a proxy needs no place.
    const founders =
      error instanceof ClusterFullError
        ? buildInitialCluster(error.values, getDiscoveryToken(config))
        : await readFounders(config, signal).catch(() => undefined);
    if (founders === undefined) throw error;
    const isFounder = listPeerUrls(founders).some((url) => peerUrls.includes(url));
    if (isFounder && !(error instanceof ClusterFullError)) throw error;
    removeRegistrationMark(config.dataDir);
    logger.warn({ "fallback-proxy": "proxy", error }, MSG.proxyFallback);
    await registerProxy(config, signal);
    return { type: "proxy", ...toFirstPeers(founders) };
  }
}

/**
 * A founder registers with a wrong peer URL, the others complete the token, and the founder comes back with the right
 * URL. As a proxy, it would look healthy and leave the cluster with a dead voter.
 * @throws RefusedError duplicate_name
 */
function checkNotMistypedFounder(config: NodeConfig, { values }: ClusterFullError): void {
  const { members, token } = buildInitialCluster(values, getDiscoveryToken(config));
  const urls = members.get(config.name);
  if (
    urls === undefined ||
    config.name === DEFAULT_NAME ||
    urls.some((url) => config.advertisePeerUrls.includes(url))
  )
    return;
  const replacement = adviseOnWrongFounder(formatId(computeMemberId(urls, token)));
  throw new RefusedError(
    "duplicate_name",
    `discovery: cluster is full, and the name ${JSON.stringify(config.name)} is taken by its founder at ${urls.join(",")}`,
    {
      advice: `if that is this member with a wrong peer URL, ${replacement}; to run a proxy, give it a unique --name`,
    },
  );
}

/** The node asks its peers itself, because the service may not reach them. @throws RefusedError founder_unstarted */
async function checkNotUnstarted(config: NodeConfig, { client, signal }: BootstrapTools): Promise<void> {
  const founders = await readFounders(config, signal).catch(() => undefined);
  const ownUrls = config.advertisePeerUrls.toSorted();
  if (founders?.members.get(config.name)?.toSorted().join() !== ownUrls.join()) return;
  const others = listPeerUrls(founders).filter((url) => !ownUrls.includes(url));
  const asked = others.map(async (url) => ({
    url,
    cluster: await client.fetchMembers(url, FOUNDED_TIMEOUT_MS),
  }));
  const answers = (await Promise.allSettled(asked)).flatMap((it) =>
    it.status === "fulfilled" ? it.value : [],
  );
  const found = explainUnstartedFounder(founders, config.name, answers);
  if (found !== undefined)
    throw new RefusedError("founder_unstarted", found.problem, { advice: found.advice });
}

/** Computes the IDs of a new cluster. @throws RefusedError local_name */
function foundNewCluster(cluster: InitialCluster, name: string): Bootstrap {
  const { id, members } = foundCluster(cluster.members, cluster.token);
  const self = computeMemberId(getOwnPeerUrls(cluster, name), cluster.token);
  return { type: "member", memberId: self, clusterId: id, isNew: true, members };
}

/**
 * Throws if a peer reports that this member has run before. The member has then lost its data, and starting without its
 * votes and entries would break Raft's guarantees.
 *
 * Unlike etcd, it also throws if the SRV records lead to another cluster that has served clients. The records of a
 * running cluster can grow, and its new machines would otherwise found a second cluster under the same domain. A silent
 * peer proves nothing, because founders start in any order.
 * @throws RefusedError already_bootstrapped, srv_cluster_running
 */
export async function checkNotFounded(
  cluster: InitialCluster,
  { name, discoverySrv }: NodeConfig,
  client: Pick<ClusterClient, "fetchMembers">,
): Promise<void> {
  const ownUrls = getOwnPeerUrls(cluster, name);
  const self = computeMemberId(ownUrls, cluster.token);
  const others = listPeerUrls(cluster).filter((url) => !ownUrls.includes(url));
  const asked = others.map(async (url) => ({ url, ...(await client.fetchMembers(url, FOUNDED_TIMEOUT_MS)) }));
  const answers = (await Promise.allSettled(asked)).flatMap((each) =>
    each.status === "fulfilled" ? each.value : [],
  );
  // A member that was added later has a random ID, so only its peer URL identifies it.
  const isSelf = ({ id, peerUrls }: Member): boolean =>
    id === self || (discoverySrv !== "" && peerUrls.some((url) => ownUrls.includes(url)));
  const hasStarted = ({ clientUrls }: Member): boolean => clientUrls.length > 0;
  for (const { url, members } of answers) {
    const known = members.filter(hasStarted).find(isSelf);
    if (known === undefined) continue;
    const id = formatId(known.id);
    throw new RefusedError("already_bootstrapped", `member ${id} has already been bootstrapped`, {
      advice:
        `${url} knows it as ${JSON.stringify(known.name)}. Check --data-dir. If the data is lost, run ` +
        `\`etcdctl member remove ${quoteForShell(id)}\`, \`etcdctl member add\`, and start with ` +
        "--initial-cluster-state=existing",
    });
  }
  if (discoverySrv === "") return;
  const ownClusterId = foundCluster(cluster.members, cluster.token).id;
  const running = answers.find(
    ({ clusterId, members }) => clusterId !== ownClusterId && members.some(hasStarted),
  );
  if (running === undefined) return;
  const add = running.members.some(isSelf)
    ? ""
    : `run \`etcdctl member add ${quoteForShell(name)} --peer-urls=${quoteForShell(ownUrls.join(","))}\`, `;
  throw new RefusedError(
    "srv_cluster_running",
    `this member would found a second cluster under ${discoverySrv}, because ${running.url} already belongs to cluster ${formatId(running.clusterId)}`,
    {
      advice:
        `to join that cluster, list only its members and this one in the SRV records, ${add}and start with ` +
        "--initial-cluster-state=existing; if that cluster is a leftover, stop it",
    },
  );
}

function listPeerUrls({ members }: InitialCluster): readonly string[] {
  return [...members.values()].flat().toSorted();
}
