/** Examines a cluster from its join URL. The service, the clients and the peers each have their own certificates. */

import { openMemberAccess } from "#agent/api/operator-access.ts";
import { addVerdict } from "#cli/doctor/assess/verdict.ts";
import { queryToken } from "#cli/doctor/collect/token.ts";
import { type DiagnoseOptions, diagnosePeers, diagnoseToken } from "#cli/doctor/diagnose-cluster.ts";
import type { ReportSection } from "#cli/doctor/finding.ts";
import { assessAgents } from "./assess-agents.ts";
import { openPeerAccess, queryAgents } from "./query-agents.ts";
import { trySecret } from "./try-secret.ts";

const NO_USER = { user: "", password: "", insecureTransport: false, insecureSkipTlsVerify: false };

/** Examines the token, the peers and the agents. @throws UsageError or EnvironmentError for unusable TLS files. */
export async function diagnoseJoinUrl(
  joinUrl: string,
  options: DiagnoseOptions,
): Promise<readonly ReportSection[]> {
  const { url, key, findings } = trySecret(() => joinUrl, options.findPrevious?.(joinUrl));
  if (key === undefined) return [{ name: "token", seen: "", findings }];
  const facts = await queryToken(url, options.serviceTls, options.timeoutMs);
  const found = diagnoseToken(url, facts, undefined, { usedDataDirs: [] });
  const agents = await openPeerAccess(key, "", options);
  const { caFile, certFile, keyFile } = options.tls;
  const credentials = { ...NO_USER, cacert: caFile, cert: certFile, key: keyFile };
  const clients = await openMemberAccess(key, credentials, agents.local);
  const asked = assessAgents(await queryAgents(() => Promise.resolve(agents), found.signed));
  const context = { tls: await agents.openTls(), clientTls: clients.tls, agents: asked };
  return addVerdict(
    [found.section, ...(await diagnosePeers(found, context, options))],
    found.reported,
    asked,
  );
}
