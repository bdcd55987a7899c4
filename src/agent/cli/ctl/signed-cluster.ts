/** Connects `quorate ctl` to the cluster of a join URL. */

import { listClientUrls, locateCluster } from "#agent/api/locate-cluster.ts";
import {
  explainCertificates,
  type MemberAccess,
  openAgentAccess,
  openMemberAccess,
} from "#agent/api/operator-access.ts";
import { classifyClientFailure } from "#agent/member/cluster-access.ts";
import type { ClusterMembers } from "#agent/rules/machine-status.ts";
import {
  type ClusterOptions,
  describeFailures,
  type Failures,
  hasOtherCluster,
  probeEndpoints,
} from "#cli/ctl/connection/probe-endpoints.ts";
import type { CtlInvocation } from "#cli/ctl/global-flags.ts";
import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import { createTokenService, withRateLimitRetry } from "#discovery-api/client/http/token-service.ts";
import { findPreviousJoinUrl } from "#discovery-api/client/signed/find-join-url.ts";
import { requireJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { SignedToken } from "#discovery-api/client/signed/signed-token.ts";
import { checkClusterId } from "#etcd-api/client/check-cluster-id.ts";
import { isSecure } from "#etcd-api/peers/member.ts";
import { EnvironmentError } from "#lib/errors.ts";

/** Unless `--command-timeout` is set, a command waits this long for a new cluster to form. */
const FOUNDING_WAIT_MS = 30_000;
const BYPASS = "add --endpoints HOST:2379 and give the join URL with --secret-file or --join-url";

/**
 * Finds the cluster's members, and returns the endpoints and TLS settings to reach them with.
 * @param selected The endpoints from the command line. If there are any, the members are not looked up.
 * @throws UsageError, RefusedError or EnvironmentError.
 */
export async function openSignedCluster(
  joinUrl: string,
  { values, given, environment }: CtlInvocation,
  selected: readonly string[] | undefined,
): Promise<ClusterOptions> {
  const { url, key } = requireJoinUrl(joinUrl, findPreviousJoinUrl(environment, joinUrl));
  // Pass no user. The caller logs in later, because it may have to prompt for the password.
  const access = await openMemberAccess(key, { ...values, user: "" });
  if (selected !== undefined) return { endpoints: selected, isSecure: true, tls: access.tls };

  const needsTls = !values.insecureTransport || values.cacert !== "" || values.cert !== "";
  const service = {
    ...createTokenService(url, getDiscoveryTlsFiles(values)),
    timeoutMs: values.commandTimeout,
  };
  const probed = new Map<ClusterMembers, Failures | undefined>();
  const check = async (cluster: ClusterMembers): Promise<Failures | undefined> => {
    if (!probed.has(cluster))
      probed.set(cluster, await probeEndpoints(toOptions(cluster, access, needsTls), values.dialTimeout));
    return probed.get(cluster);
  };
  const cluster = await locateCluster({
    token: new SignedToken(withRateLimitRetry(service), key),
    agents: await openAgentAccess(key, { peerCacert: "", peerCert: "", peerKey: "" }),
    signal: new AbortController().signal,
    waitMs: given.has("command-timeout") ? values.commandTimeout : FOUNDING_WAIT_MS,
    note: (text) => void process.stderr.write(`${text}\n`),
    bypass: BYPASS,
    isCurrent: async (reported) => (await check(reported)) === undefined,
  });
  const failures = await check(cluster);
  const fault = failures && explainFailures(failures, access);
  if (fault !== undefined) throw fault;
  const options = toOptions(cluster, access, needsTls);
  if (options.endpoints.length > 0 || !needsTls) return options;
  throw new EnvironmentError("unavailable", "no member of the cluster has a client URL with TLS", {
    advice:
      "to connect in plain text, leave out --cacert, --cert, --key, --insecure-transport=false and their ETCDCTL_ variables",
  });
}

function toOptions(cluster: ClusterMembers, { tls }: MemberAccess, needsTls: boolean): ClusterOptions {
  return {
    endpoints: listClientUrls(cluster).filter((url) => !needsTls || isSecure(url)),
    isSecure: true,
    tls,
    verify: (open) => checkClusterId(open, BigInt(`0x${cluster.clusterId}`)),
  };
}

/**
 * Turns the failures into an error if waiting cannot help. Returns undefined if the members may only be restarting, in
 * which case the command waits for them as usual.
 */
function explainFailures(failures: Failures, access: MemberAccess): EnvironmentError | undefined {
  const details = describeFailures(failures);
  const errors = [...failures.values()];
  if (hasOtherCluster(failures))
    return new EnvironmentError(
      "other_cluster",
      `another cluster runs at the reported addresses: ${details}`,
      {
        advice: "check the join URL, and run `quorate status` to see where its machines are",
      },
    );
  if (errors.some((error) => classifyClientFailure(error).cause === "client-certificate"))
    return new EnvironmentError(
      "certificate_rejected",
      `the TLS handshake with the members failed: ${details}`,
      {
        advice: explainCertificates(access),
      },
    );
  return undefined;
}
