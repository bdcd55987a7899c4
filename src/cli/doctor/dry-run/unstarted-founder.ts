/** Tells a founder that never started from one that has lost its data, by asking its peers with its own TLS files. */

import type { ServerProbe } from "#cli/support/server-probe.ts";
import type { PeerAnswer } from "#etcd-api/peers/choose-cluster.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { explainUnstartedFounder } from "#etcd-api/peers/unstarted-founder.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getDiscoveryToken } from "#node/bootstrap/bootstrap.ts";
import { type ReportSection, requireExpectedError, toErrorFinding } from "../finding.ts";

/** Returns the token's section, in which the flags that start the member replace the advice for lost data. */
export async function tryUnstartedFounder(
  section: ReportSection,
  config: NodeConfig,
  { tls, timeoutMs }: ServerProbe,
): Promise<ReportSection> {
  const { findings, registered = [] } = section;
  const lost = findings.find(({ code }) => code === "member_lost_data");
  if (lost === undefined) return section;
  const voters = registered.filter(({ role }) => role === "voter");
  const ask = (url: string): Promise<PeerAnswer> =>
    getMembers(url, { tls: tls.options, timeoutMs }).then(
      (cluster) => ({ url, cluster }),
      (failure: unknown) => ({ url, failure: requireExpectedError(failure).message }),
    );
  const answers = await Promise.all(voters.flatMap(({ urls }) => urls).map(ask));
  const members = new Map(voters.map(({ name, urls }) => [name, urls]));
  const founders = { token: getDiscoveryToken(config), members };
  const found = explainUnstartedFounder(founders, config.name, answers);
  if (found === undefined) return section;
  const finding = toErrorFinding("founder_unstarted", found);
  return { ...section, findings: findings.map((it) => (it === lost ? finding : it)) };
}
