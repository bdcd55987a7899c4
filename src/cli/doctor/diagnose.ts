/** Examines everything that the user named, and puts the report together. Each kind of target loads its own code. */

import { ServerProbe } from "#cli/support/server-probe.ts";
import { isJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { useNameServers } from "#lib/resolver.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { loadAgent } from "../support/load-agent.ts";
import { assessRunningCluster } from "./assess/health.ts";
import { reconcileLateFounders } from "./assess/late-founders.ts";
import { addVerdict } from "./assess/verdict.ts";
import { chooseTls } from "./choose-tls.ts";
import { queryHealth } from "./collect/health.ts";
import { findGrpcFailure, withPort } from "./collect/outside.ts";
import type { DiagnoseOptions, FoundingPeers } from "./diagnose-cluster.ts";
import {
  diagnoseLocalService,
  diagnoseService,
  isServiceEndpoint,
  type LocalService,
} from "./diagnose-service.ts";
import { error, type ReportSection, sortFindings, unchecked } from "./finding.ts";
import type { Subject } from "./subject.ts";

const WITHOUT_SECRET: ReportSection = {
  name: "peers",
  seen: "not checked",
  findings: [
    unchecked(
      "secret_not_visible",
      "the members require certificates that come from the join URL",
      "set QUORATE_JOIN_URL, and run `quorate doctor` without a target",
    ),
  ],
};

/**
 * Examines the subject, and returns the sections of the report.
 * @throws EnvironmentError if doctor's own TLS files are unusable.
 */
export async function diagnose(
  subject: Subject,
  options: DiagnoseOptions,
  services: readonly LocalService[] = [],
): Promise<readonly ReportSection[]> {
  const serviceFiles = chooseTls(options.serviceTls, options.tls);
  const serviceProbe = new ServerProbe(openTlsFiles(serviceFiles), options.timeoutMs);
  const tls = openTlsFiles(chooseTls(options.peerTls, options.tls));
  // An endpoint may turn out to be a discovery service.
  const clientTls = openTlsFiles(chooseTls(options.tls, options.serviceTls));
  const probe = new ServerProbe(clientTls, options.timeoutMs);
  const sections: ReportSection[] = [];
  const follow = async (
    found: FoundingPeers & { readonly section: ReportSection },
  ): Promise<ReportSection[]> => {
    const { diagnosePeers } = await import("./diagnose-cluster.ts");
    return [
      found.section,
      ...(await diagnosePeers(found, { tls, clientTls, clientFiles: options.tls }, options)),
    ];
  };
  for (const [at, node] of subject.nodes.entries()) {
    const earlier = subject.nodes.slice(0, at).flatMap(({ config }) => config ?? []);
    const own = node.config?.nameServers ?? [];
    const nameServers = own.length > 0 ? own : (options.nameServers ?? []);
    useNameServers(nameServers);
    const { diagnoseNode } = await import("./diagnose-node.ts");
    sections.push(...(await diagnoseNode(node, earlier, { ...options, nameServers })));
  }
  useNameServers(options.nameServers ?? []);
  const usedDataDirs: string[] = [];
  for (const dataDir of subject.dataDirs) {
    const { diagnoseDataDir } = await import("./diagnose-data-dir.ts");
    const { section, isUsed } = diagnoseDataDir(dataDir);
    sections.push(section);
    if (isUsed) usedDataDirs.push(dataDir);
  }
  for (const url of subject.tokenUrls) {
    if (isJoinUrl(url)) {
      const { diagnoseJoinUrl } = await loadAgent("doctorJoinUrl");
      sections.push(...(await diagnoseJoinUrl(url, options)));
      continue;
    }
    const { queryToken } = await import("./collect/token.ts");
    const { diagnoseToken } = await import("./diagnose-cluster.ts");
    const facts = await queryToken(url, serviceFiles, options.timeoutMs);
    const isWaiting = facts.type === "found" && facts.values.length < Number(facts.size);
    const grpcFailure = isWaiting ? await findGrpcFailure(withPort(url), serviceProbe) : undefined;
    const found = diagnoseToken(url, facts, undefined, { usedDataDirs, grpcFailure });
    const examined = needsSecret(found) ? [found.section, WITHOUT_SECRET] : await follow(found);
    sections.push(...addVerdict(reconcileLateFounders(examined), found.reported));
  }
  const hasTlsFlags = [options.tls, options.peerTls].some(({ caFile, certFile }) => caFile || certFile);
  for (const domain of subject.domains) {
    const { diagnoseDns } = await import("./diagnose-cluster.ts");
    const { withPresentPeers } = await import("./diagnose-client-records.ts");
    const found = await withPresentPeers(
      await diagnoseDns({ domain, suffix: "" }, undefined, options),
      probe,
      new ServerProbe(tls, options.timeoutMs),
    );
    sections.push(
      ...(await follow(hasTlsFlags && !options.insecureDiscovery ? dropPlainPeers(found) : found)),
    );
  }
  for (const service of services) sections.push(...(await diagnoseLocalService(service, serviceProbe)));
  if (subject.endpoints.length > 0) {
    const health = await queryHealth(subject.endpoints, probe);
    const endpoints = [];
    for (const endpoint of health.endpoints) {
      if (subject.endpoints.includes(endpoint.url) && (await isServiceEndpoint(endpoint, serviceProbe)))
        sections.push(...(await diagnoseService(endpoint.url, serviceProbe)));
      // The service's machine may not run a member, so a refused connection is not reported there.
      else if (services.length === 0 || health.members.length > 0 || endpoint.connection.type !== "refused")
        endpoints.push(endpoint);
    }
    if (endpoints.length > 0)
      sections.push(assessRunningCluster({ ...health, endpoints, now: new Date(), isAutoTls: false }));
  }
  // Hide secrets everywhere, because any message that quotes a setting may contain a join URL.
  return sections.map(({ seen, findings, ...rest }) => ({
    ...rest,
    seen: hideSecrets(seen),
    findings: sortFindings(findings).map((each) => ({
      ...each,
      what: hideSecrets(each.what),
      fix: hideSecrets(each.fix),
    })),
  }));
}

/** Keeps doctor from following a forged record to a server without TLS, and from calling that server healthy. */
function dropPlainPeers<T extends FoundingPeers & { readonly section: ReportSection }>(found: T): T {
  const plain = found.peers.filter(({ url }) => !url.startsWith("https:"));
  if (plain.length === 0) return found;
  const finding = error(
    "srv_insecure",
    `a TLS flag is set, so doctor did not follow the SRV records for ${plain.map(({ url }) => url).join(", ")}`,
    "if the peers use TLS, these records are wrong or forged; if they do not, add --insecure-discovery=true",
  );
  return {
    ...found,
    peers: found.peers.filter((peer) => !plain.includes(peer)),
    section: { ...found.section, findings: [...found.section.findings, finding] },
  };
}

function needsSecret({ signed }: FoundingPeers): boolean {
  const machines = signed?.report?.health?.members ?? signed?.registrations ?? [];
  return machines.some(({ protection }) => (protection?.remote ?? protection)?.peer === "derived");
}
