/** Examines everything that the user named, and puts the report together. */

import { tokenIn } from "#client/http/token-url.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { useNameServers } from "#lib/resolver.ts";
import { ServerProbe } from "#tools/server-probe.ts";
import { openTlsFiles } from "#wire/pki/open-tls-files.ts";
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import { askAgents } from "./ask/agents.ts";
import { askDisk } from "./ask/disk.ts";
import { askHealth } from "./ask/health.ts";
import { askToken } from "./ask/token.ts";
import {
  type DiagnoseOptions,
  diagnoseDns,
  diagnosePeers,
  diagnoseToken,
  type Founders,
} from "./diagnose-cluster.ts";
import { diagnoseNode } from "./diagnose-node.ts";
import {
  diagnoseLocalService,
  diagnoseService,
  type LocalService,
  leadsToService,
} from "./diagnose-service.ts";
import { likeliestFirst, type ReportSection } from "./finding.ts";
import { addAgentSection } from "./judge/agents.ts";
import { judgeDisk, judgeNamedDirectory } from "./judge/disk.ts";
import { judgeHealth } from "./judge/health.ts";
import { listProcesses } from "./processes.ts";
import type { Subject } from "./subject.ts";
import { tryDatabase } from "./try/database.ts";
import { trySecret } from "./try/secret.ts";

/** etcd's default. */
const ELECTION_MS = 1000;

/** @throws EnvironmentError for doctor's own TLS files. */
export async function diagnose(
  subject: Subject,
  options: DiagnoseOptions,
  service?: LocalService,
): Promise<readonly ReportSection[]> {
  const tls = openTlsFiles(options.tls);
  const probe = new ServerProbe(tls, options.timeoutMs);
  const sections: ReportSection[] = [];
  const follow = async (found: Founders & { readonly section: ReportSection }): Promise<ReportSection[]> => [
    found.section,
    ...(await diagnosePeers(found, { tls }, options)),
  ];
  for (const [at, node] of subject.nodes.entries()) {
    const earlier = subject.nodes.slice(0, at).flatMap(({ config }) => config ?? []);
    const own = node.config?.nameServers ?? [];
    const nameServers = own.length > 0 ? own : (options.nameServers ?? []);
    useNameServers(nameServers);
    sections.push(...(await diagnoseNode(node, earlier, { ...options, nameServers })));
  }
  useNameServers(options.nameServers ?? []);
  const usedDataDirs: string[] = [];
  for (const dataDir of subject.dataDirs) {
    const directories = { dataDir, walDir: "" };
    const disk = askDisk(directories);
    const section = judgeDisk(disk, ELECTION_MS);
    const isStopped = disk.kind === "member" && !listProcesses(dataDir).some(({ holdsData }) => holdsData);
    sections.push({
      ...section,
      findings: [
        ...judgeNamedDirectory(disk),
        ...(isStopped ? tryDatabase(directories, disk, undefined) : []),
        ...section.findings,
      ],
    });
    if (disk.identity !== undefined) usedDataDirs.push(dataDir);
  }
  for (const text of subject.tokenUrls) {
    const [url = ""] = text.split("#");
    const found = diagnoseToken(url, await askToken(url, options.tls, options.timeoutMs), undefined, {
      usedDataDirs,
    });
    const hasSecret = text !== url || (options.secret !== undefined && SIGNED_TOKEN.test(tokenIn(url)));
    const { key, findings: secret } = hasSecret ? trySecret(text, () => options.secret) : { findings: [] };
    const section = { ...found.section, findings: [...secret, ...found.section.findings] };
    const outside = await follow({ ...found, section });
    const agents = key && (await askAgents(() => options.openAgents(key, ""), found.signed));
    sections.push(...(agents === undefined ? outside : addAgentSection(outside, agents)));
  }
  for (const domain of subject.domains)
    sections.push(...(await follow(await diagnoseDns({ domain, suffix: "" }, undefined, options))));
  if (service !== undefined) sections.push(...(await diagnoseLocalService(service, probe)));
  if (subject.endpoints.length > 0) {
    const health = await askHealth(subject.endpoints, probe);
    const endpoints = [];
    for (const endpoint of health.endpoints) {
      if (subject.endpoints.includes(endpoint.url) && (await leadsToService(endpoint, probe)))
        sections.push(...(await diagnoseService(endpoint.url, probe)));
      // The service's machine need not run a member.
      else if (service === undefined || health.members.length > 0 || endpoint.connection.type !== "refused")
        endpoints.push(endpoint);
    }
    if (endpoints.length > 0)
      sections.push(judgeHealth({ ...health, endpoints, now: new Date(), isAutoTls: false }));
  }
  // Any message that quotes a setting may quote a join URL.
  return sections.map(({ name, seen, findings }) => ({
    name,
    seen: hideSecrets(seen),
    findings: likeliestFirst(findings).map((each) => ({
      ...each,
      what: hideSecrets(each.what),
      fix: hideSecrets(each.fix),
    })),
  }));
}
