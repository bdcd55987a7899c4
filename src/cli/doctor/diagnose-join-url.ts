/** Examines a cluster from its join URL. The service, the clients and the peers each have their own certificates. */
import { openMemberAccess } from "#agent/api/operator-access.ts";
import { addVerdict, assessAgents } from "./assess/verdict.ts";
import { queryAgents } from "./collect/agents.ts";
import { queryToken } from "./collect/token.ts";
import { type DiagnoseOptions, diagnosePeers, diagnoseToken } from "./diagnose-cluster.ts";
import { trySecret } from "./dry-run/secret.ts";
import type { ReportSection } from "./finding.ts";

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
  const agents = await options.openAgents(key, "");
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
