/** Sends one report for `quorate discover --report` and `quorate token resize`. */

import type { TokenService } from "#client/http/token-service.ts";
import { requestView, type TokenView } from "#client/http/token-status.ts";
import { type ReportOptions, reportCluster } from "#client/reports/report-cluster.ts";
import { EnvironmentError, UsageError } from "#lib/errors.ts";
import { clientAccess, credentialsIn } from "#node/replace/cluster-access.ts";
import { EtcdClient } from "#wire/etcd/etcd-client.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { REPORT_KEY_PATH } from "#wire/report/report-key.ts";

/** Uses etcdctl's variables as credentials. @param given Client URLs. Without any, the token's members are used. */
export async function reportThrough(
  service: TokenService,
  given: readonly string[],
  options: ReportOptions,
): Promise<TokenView> {
  const credentials = credentialsIn(process.env);
  const access = clientAccess(credentials);
  if (given.length === 0 && access.user !== undefined)
    throw new UsageError(
      "--endpoints is missing: the password must not go to addresses that the discovery service lists",
    );
  const scheme = credentials.cacert === "" && credentials.cert === "" ? "http" : "https";
  const endpoints =
    given.length === 0
      ? clientUrlsOf(await requestView(service))
      : given.map((url) => (/^(?:https?|unixs?):/.test(url) ? url : `${scheme}://${url}`));
  const client = new EtcdClient({ ...access, endpoints, probeKey: REPORT_KEY_PATH });
  try {
    return await reportCluster(service, client, options);
  } catch (cause) {
    if (!(cause instanceof EtcdError)) throw cause;
    const advice =
      cause.outcome === "rejected"
        ? `set ETCDCTL_USER or ETCDCTL_CERT to a user who may read and write ${REPORT_KEY_PATH}`
        : "check --endpoints, the ETCDCTL_ certificates, and that the cluster has a quorum";
    throw new EnvironmentError(
      "cluster_unavailable",
      `cannot read the cluster: ${cause.message}; ${advice}`,
      { cause },
    );
  } finally {
    client.close();
  }
}

function clientUrlsOf({ members, clientPort }: TokenView): readonly string[] {
  return members.flatMap(({ clientUrls, peerUrls }) =>
    clientUrls.length > 0 ? clientUrls : peerUrls.map((url) => url.replace(/\d+$/, String(clientPort))),
  );
}
