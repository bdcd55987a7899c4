/** Connects `quorate ctl` to the cluster of an open token or a DNS token (`--discovery`). */

import { explainMissingToken } from "#cli/support/explain-missing-token.ts";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { createTokenService, type TokenService } from "#discovery-api/client/http/token-service.ts";
import { readMemberValue } from "#discovery-api/client/registration/initial-cluster.ts";
import {
  findTokenStatus,
  isDisowned,
  listTokenPeers,
  parseClusterId,
} from "#discovery-api/client/token-peers.ts";
import { readV2 } from "#discovery-api/client/v2/requests.ts";
import type { StatusObserved } from "#discovery-api/messages/token-status.ts";
import { checkClusterId } from "#etcd-api/client/check-cluster-id.ts";
import type { Choice } from "#etcd-api/peers/choose-cluster.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import { hasCode } from "#lib/errors.ts";
import { systemResolver } from "#lib/resolver.ts";
import { Peers } from "#node/proxy/peers.ts";
import { CtlError, ExitCode, formatCtlError } from "../exit.ts";
import type { GlobalValues } from "../global-flags.ts";
import { type ClusterOptions, describeFailures, hasOtherCluster, probeEndpoints } from "./probe-endpoints.ts";

const BYPASS = "use --endpoints=HOST:PORT instead of --discovery or ETCDCTL_DISCOVERY";

interface TokenCluster {
  /** Undefined if the token is incomplete, or is a DNS token that has never seen its cluster. */
  readonly clusterId: bigint | undefined;
  readonly peerUrls: readonly string[];
  /** The client URLs that the members were last seen to advertise. */
  readonly observedUrls: readonly string[];
  /** Where the client records lead, which may be a guess. */
  readonly recordUrls: readonly string[];
  /** Undefined if `quorate token sync` cannot correct the token. */
  readonly observed: StatusObserved | undefined;
}

const isSecure = (url: string): boolean => url.startsWith("https://");

/**
 * Returns the first of three lists of endpoints that leads to the token's cluster. The observed client URLs need no peer
 * port. The peers know the client URLs if nobody has observed them. The records work where neither does, for example if
 * the members advertise localhost. Every connection checks the cluster's ID before it carries a password or a call.
 * @param keepAllowed Drops the endpoints that the TLS flags rule out, and throws if none is left.
 * @throws CtlError
 */
export async function openTokenCluster(
  values: GlobalValues,
  base: Omit<ClusterOptions, "endpoints">,
  keepAllowed: (urls: readonly string[]) => readonly string[],
): Promise<ClusterOptions> {
  const { discovery, dialTimeout: timeoutMs } = values;
  const service = { ...createTokenService(discovery, getDiscoveryTlsFiles(values)), timeoutMs };
  const token = await readToken(service).catch((error: unknown) => {
    throw new CtlError(ExitCode.error, formatCtlError(error), BYPASS);
  });
  let { clusterId } = token;
  let needsTls = false;
  let hasStranger = false;
  const problems: string[] = [];
  const tried: ClusterOptions[] = [];
  const tryUrls = async (urls: readonly string[]): Promise<ClusterOptions | undefined> => {
    const isUntried = (url: string): boolean => !tried.some((each) => each.endpoints.includes(url));
    const usable = [...new Set(urls)].filter((url) => !needsTls || isSecure(url));
    if (!usable.some(isUntried)) return undefined;
    // If the members only serve TLS, then a failed handshake must not lead to a later list's plain endpoints.
    needsTls ||= usable.every(isSecure);
    const id = clusterId;
    const options: ClusterOptions = {
      ...base,
      endpoints: keepAllowed(usable),
      ...(id !== undefined && { verify: (open) => checkClusterId(open, id) }),
    };
    const failures = await probeEndpoints(options, timeoutMs);
    if (failures === undefined) return options;
    tried.push(options);
    hasStranger ||= hasOtherCluster(failures);
    problems.push(describeFailures(failures) || `no answer from ${options.endpoints.join(", ")}`);
    return undefined;
  };

  const observed = await tryUrls(token.observedUrls);
  if (observed !== undefined) return observed;
  const { choice, hasOthers } = await askPeers(token, base, timeoutMs);
  if (choice.type === "follow" && isDisowned(choice.cluster, token.observed)) {
    hasStranger = true;
    problems.push("another cluster with the same ID answers at their addresses");
  } else if (choice.type === "follow") {
    clusterId = choice.cluster.clusterId;
    const advertised = await tryUrls(choice.cluster.members.flatMap(({ clientUrls }) => clientUrls));
    if (advertised !== undefined) return advertised;
  } else {
    hasStranger ||= hasOthers;
    // The start of that text speaks of a proxy.
    problems.push(choice.problem.replace(/^.*?: /, ""));
  }
  const [known] = tried;
  // Without an ID, nothing could tell the clusters at these addresses apart.
  const recordUrls = clusterId === undefined && hasStranger ? [] : token.recordUrls;
  // A record's scheme is often only the peers', and trying TLS exposes nothing.
  const wantsTls = needsTls || !values.insecureDiscovery;
  const recorded = await tryUrls(recordUrls.map((url) => (wantsTls ? url.replace(/^http:/, "https:") : url)));
  if (recorded !== undefined) return recorded;
  // The members may only be restarting. The command then waits for them, and explains its failure, as usual.
  if (known !== undefined && !hasStranger) return known;
  const cluster = clusterId === undefined ? "the cluster" : `cluster ${formatId(clusterId)}`;
  const sync = token.observed
    ? "run `quorate token sync --switch-cluster` with the cluster's endpoints, or "
    : "";
  throw new CtlError(
    ExitCode.error,
    `no member of ${cluster} of ${service.url.href} answers: ${problems.join("; ")}`,
    `check that the members are running; if the cluster was restored, or has other members now, ${sync}${BYPASS}`,
  );
}

async function askPeers(
  { clusterId, peerUrls }: TokenCluster,
  { tls }: Pick<ClusterOptions, "tls">,
  timeoutMs: number,
): Promise<{ readonly choice: Choice; readonly hasOthers: boolean }> {
  const done = new AbortController();
  const peers = new Peers({ tls: tls.options, timeoutMs, signal: done.signal });
  let hasOthers = false;
  peers.onAnswer = ({ cluster }) => {
    hasOthers ||= cluster !== undefined && cluster.clusterId !== clusterId;
  };
  const choice = await peers.survey({ clusterId, peerUrls, isFirstStart: true }, {});
  done.abort();
  return { choice, hasOthers };
}

async function readToken(service: TokenService): Promise<TokenCluster> {
  const status = await findTokenStatus(service).catch((error: unknown) => {
    // Another service may fail at a query that it does not know.
    if (!hasCode(error, "service_unavailable")) throw error;
    return undefined;
  });
  if (status === undefined) return readListing(service);
  if (status.members.length === 0) throw createNoClusterError(service, "no member has registered yet");
  const { observed } = status;
  if (observed?.state === "superseded")
    throw createNoClusterError(service, "another token has founded a new cluster at its members' addresses");
  const { foundersId: clusterId, peerUrls } = await listTokenPeers(status, systemResolver);
  // A failing member may accept the connection, and then let the command time out.
  const members =
    observed?.members.filter(({ condition }) => condition !== "stranger" && condition !== "failing") ?? [];
  return {
    clusterId,
    peerUrls,
    observedUrls: members.flatMap(({ client_urls }) => client_urls),
    recordUrls: status.state === "complete" ? (status.client_endpoints ?? []) : [],
    observed,
  };
}

/** Reads a token of another service. It knows its cluster's ID too, because each founder's key is its member ID. */
async function readListing(service: TokenService): Promise<TokenCluster> {
  const result = await readV2(service);
  if (result.type === "unavailable" && result.error !== undefined) throw result.error;
  const gone = result.type === "rejected" ? explainMissingToken(result.cause) : undefined;
  if (gone !== undefined) throw createNoClusterError(service, gone);
  if (result.type !== "listing")
    throw createNoClusterError(
      service,
      "reason" in result ? result.reason : "use the discovery URL that the members were started with",
    );
  const founders = result.members.slice(0, Number(result.size));
  if (founders.length === 0) throw createNoClusterError(service, "no member has registered yet");
  const ids = founders.flatMap(({ id }) => parseClusterId(id) ?? []);
  const clusterId = ids.length === Number(result.size) ? computeClusterId(ids) : undefined;
  const peerUrls = founders.flatMap(({ value }) => readMemberValue(value)).map(({ url }) => url);
  // The usual client port is only a guess, which is safe if the ID can be checked.
  const guessed = peerUrls.filter((url) => url.endsWith(":2380")).map((url) => url.replace(/2380$/, "2379"));
  const recordUrls = clusterId === undefined ? [] : guessed;
  return { clusterId, peerUrls, observedUrls: [], recordUrls, observed: undefined };
}

function createNoClusterError({ url }: TokenService, why: string): CtlError {
  return new CtlError(ExitCode.error, `no cluster found at ${url.href}: ${why}`);
}
