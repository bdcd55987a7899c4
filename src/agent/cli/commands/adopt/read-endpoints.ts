/** Reads the member list from the members in `--endpoints`. */

import { findLocalAgent } from "#agent/api/local-agent.ts";
import { openMemberAccess } from "#agent/api/operator-access.ts";
import { readCluster } from "#agent/member/read-cluster.ts";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { type ConnectionOptions, MemberConnection } from "#etcd-api/client/member-connection.ts";
import { openClientAccess } from "#etcd-api/client/member-credentials.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import type { AdoptValues } from "./adopt-flags.ts";
import { checkDomainIsUnused } from "./member-names.ts";

/**
 * Reads all endpoints, and checks that they belong to the same cluster, which does not need the names in `--domain`.
 * @param key Supplies the certificates that the flags leave out.
 * @throws RefusedError other_cluster, or the errors of `readCluster` and `openClientAccess`.
 */
export async function readEndpoints(values: AdoptValues, key?: TokenKey): Promise<ReportFacts> {
  const { endpoints, cacert, cert, dataDir } = values;
  // The operator has named these members, so a password may go to them.
  const credentials = { ...values, insecureTransport: true };
  const access =
    key === undefined
      ? openClientAccess(credentials)
      : await openMemberAccess(key, credentials, findLocalAgent(key, dataDir));
  const read = (endpoint: string): Promise<ReportFacts> => {
    if (/^(?:https?|unixs?):/.test(endpoint)) return readUrl(endpoint, access);
    // As with etcdctl, an endpoint without a scheme uses TLS if there is a certificate.
    if (cacert !== "" || cert !== "") return readUrl(`https://${endpoint}`, access);
    return key === undefined ? readUrl(`http://${endpoint}`, access) : readEitherScheme(endpoint, access);
  };
  const views = await Promise.all(endpoints.map(read));
  if (new Set(views.map(({ clusterId }) => clusterId)).size > 1) {
    const found = views.map(({ clusterId }, at) => `${endpoints[at]} is in ${clusterId}`);
    throw new RefusedError(
      "other_cluster",
      `the endpoints belong to different clusters: ${found.join(", ")}`,
      { advice: "correct --endpoints" },
    );
  }
  const cluster = must(views[0], () => "no endpoint was given");
  checkDomainIsUnused(cluster.members, values.domain);
  return cluster;
}

/** Tries https and then http, because a join URL does not say whether its cluster uses TLS. */
async function readEitherScheme(address: string, access: ConnectionOptions): Promise<ReportFacts> {
  const problems: string[] = [];
  for (const scheme of ["https", "http"]) {
    try {
      return await readUrl(`${scheme}://${address}`, access);
    } catch (error) {
      if (!hasCode(error, "cluster_unavailable")) throw error;
      problems.push(toProblem(error).problem);
    }
  }
  throw new EnvironmentError("cluster_unavailable", problems.join("; "), {
    advice: "check the address, the certificates and the cluster's quorum",
  });
}

function readUrl(url: string, access: ConnectionOptions): Promise<ReportFacts> {
  const connection = new MemberConnection(url, access);
  return readCluster(connection).finally(() => connection.close());
}
