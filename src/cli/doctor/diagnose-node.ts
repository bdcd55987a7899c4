/**
 * Examines one member. The checks follow the order in which a member starts, so that a cause is reported before its
 * effects.
 */

import { loadAgent } from "#cli/support/load-agent.ts";
import { ServerProbe } from "#cli/support/server-probe.ts";
import { extractToken } from "#discovery-api/client/http/token-url.ts";
import { SEE_START_OVER } from "#discovery-api/client/registration/rules.ts";
import { SIGNED_TOKEN } from "#discovery-api/messages/protocol.ts";
import { looksLikeJoinUrl } from "#etcd-core/config/agent-only.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { withDiskErrors } from "#etcd-core/data-dir/disk-errors.ts";
import { hasMemberData } from "#etcd-core/data-dir/has-member-data.ts";
import { openMemberFiles } from "#etcd-core/data-dir/member-files.ts";
import { openNonceMark } from "#etcd-core/data-dir/registration-mark.ts";
import { replayMembers } from "#etcd-core/data-dir/replay-members.ts";
import { isExpectedError } from "#lib/errors.ts";
import { getRegistrationMark } from "#node/bootstrap/bootstrap.ts";
import { usesAddresses, withAddress } from "#node/bootstrap/srv-members.ts";
import { assessDisk } from "./assess/disk.ts";
import { assessFlags } from "./assess/flags.ts";
import { assessAgreement, assessOldData, assessProxy } from "./assess/founders.ts";
import { reconcileLateFounders } from "./assess/late-founders.ts";
import { assessStoredVersion } from "./assess/release.ts";
import type { ExaminedMember } from "./assess/token.ts";
import { addVerdict } from "./assess/verdict.ts";
import { type DiskFacts, inspectDisk } from "./collect/disk.ts";
import { queryTokenV3 } from "./collect/token.ts";
import { queryTokenAsMember } from "./collect/token-as-member.ts";
import {
  type DiagnoseOptions,
  diagnoseDns,
  diagnosePeers,
  diagnoseToken,
  type FoundingPeers,
  listPeerAddresses,
} from "./diagnose-cluster.ts";
import { tryAccount } from "./dry-run/account.ts";
import { tryAdvertised } from "./dry-run/advertised.ts";
import { tryFirstStart } from "./dry-run/bootstrap.ts";
import { tryDatabase } from "./dry-run/database.ts";
import { tryFiles, withResolvedPaths } from "./dry-run/files.ts";
import { type MemberState, tryListen } from "./dry-run/listen.ts";
import { tryProxy } from "./dry-run/proxy.ts";
import { tryUnstartedFounder } from "./dry-run/unstarted-founder.ts";
import { tryWildcard } from "./dry-run/wildcard.ts";
import type { InspectedLaunch } from "./files/launch.ts";
import { findRelease } from "./find-release.ts";
import { type Finding, type ReportSection, unchecked, warning } from "./finding.ts";
import { getUrlHost, parseListedMembers } from "./hosts.ts";
import type { InspectedSettings } from "./read-node.ts";

/**
 * Returns the report's sections for one member.
 * @param earlier The members that the same report has already examined.
 */
export async function diagnoseNode(
  node: InspectedSettings,
  earlier: readonly NodeConfig[],
  options: DiagnoseOptions,
): Promise<readonly ReportSection[]> {
  const agent = node.join?.hasJoinUrl ? await loadAgent("doctorDryRun") : undefined;
  const completed = agent && node.join ? await agent.tryDefaults(node, node.join) : node;
  const { launch, config: given, join, derivedTls, deriveTls, key, findings } = completed;
  const { site, origin } = launch;
  if (given === undefined) return [{ name: "flags", seen: origin, findings }];
  const config = withResolvedPaths(given, site);
  const disk = inspectDisk(config);
  const hasLog = disk.identity !== undefined || disk.damage !== undefined;
  const isRegistered = hasRegistered(config);
  // A former proxy with a join URL may not stay a proxy: it checks at each start whether it can replace a member.
  const staysProxy = disk.kind === "proxy" && !join?.hasJoinUrl;
  const isProxy = staysProxy || disk.kind === "both" || (disk.kind !== "member" && config.proxy !== "off");
  const isUnknown = disk.problem !== undefined;

  const files = await tryFiles(config, site, { ...derivedTls, deriveTls });
  const flags = assessFlags({
    config,
    hasJoinUrl: join?.hasJoinUrl === true,
    hasLog,
    isProxy,
    certificates: files.certificates,
    now: new Date(),
  });
  const listen = await diagnoseListeners(config, { disk, isProxy, isRegistered }, options);
  const self = isProxy
    ? undefined
    : { name: config.name, urls: config.advertisePeerUrls, mayReturn: hasLog || isRegistered || isUnknown };
  const found = await diagnoseFounders(config, launch, self, hasLog ? disk : undefined, options);
  // A member with data can start without the secret. But without it, doctor can neither find the member's token nor
  // derive its certificates.
  const lacksSecret = join?.hasJoinUrl === true && key === undefined;
  const settings = [
    ...findings,
    ...(hasLog || lacksSecret ? [] : await tryFirstStart(config, isProxy)),
    ...(hasLog || isProxy ? [] : assessAgreement(config, earlier)),
    ...files.findings,
    ...flags.findings,
    ...(await tryWildcard(files.certificates, config)),
    ...(site.account === undefined ? [] : tryAccount(config, site.account)),
    ...assessProxy(config, launch),
  ];
  const hasToken = lacksSecret || config.discovery !== "" || config.discoveryV3 !== undefined;
  const isNew =
    !hasLog &&
    !isProxy &&
    !isUnknown &&
    !hasToken &&
    (found.section?.findings ?? []).every(({ severity }) => severity !== "error");
  const { peer: tls, client: clientTls } = files.tls;
  const agents =
    key !== undefined && !isUnknown
      ? await agent?.tryAgents(key, config.dataDir, listen.isStopped, found.signed, options)
      : undefined;
  const context = { tls, clientTls, config, disk, isNew, isStopped: listen.isStopped, agents };
  const isJoining =
    join?.hasJoinUrl === true &&
    !lacksSecret &&
    self !== undefined &&
    !hasLog &&
    !isUnknown &&
    !found.isIncomplete;
  // etcd's proxy knows no cluster ID, and with a join URL the token's report names the cluster.
  const isOwnProxy = isProxy && (join === undefined ? launch.program === "quorate" : !join.hasJoinUrl);
  const proxy = isOwnProxy ? await tryProxy(config, found, tls, options.timeoutMs) : undefined;
  const known = hasLog ? withStoredPeers(found, config, disk) : { ...found, peers: (proxy ?? found).peers };
  const sections = [
    { ...flags, seen: origin === "" ? flags.seen : `${flags.seen} (${origin})`, findings: settings },
    diagnoseDisk(config, launch, disk, found, listen.isStopped),
    listen.section,
    ...(found.section === undefined
      ? []
      : [await tryUnstartedFounder(found.section, config, new ServerProbe(tls, options.timeoutMs))]),
    ...(isJoining && agent ? [await agent.tryJoiner(join, config, launch)] : []),
    ...(proxy === undefined ? [] : [proxy.section]),
    ...(!(lacksSecret && derivedTls?.peer) ? await diagnosePeers(known, context, options) : []),
  ];
  return addVerdict(reconcileLateFounders(sections), found.reported, agents);
}

function hasRegistered(config: NodeConfig): boolean {
  const token = extractToken(config.discovery);
  if (!SIGNED_TOKEN.test(token)) return getRegistrationMark(config).exists();
  return openNonceMark(getDataPaths(config).member, token).read() !== undefined;
}

function diagnoseDisk(
  config: NodeConfig,
  launch: InspectedLaunch,
  disk: DiskFacts,
  found: FoundingPeers,
  isStopped: boolean,
): ReportSection {
  const { program, site } = launch;
  if (disk.problem?.code === "EACCES" && site.account !== undefined) {
    const finding = unchecked(
      "data_dir_not_visible",
      `you do not have access to ${disk.dataDir}, but the member may run as another user`,
      "run doctor with sudo",
    );
    return { name: "disk", seen: disk.dataDir, findings: [finding] };
  }
  const section = assessDisk(disk, config.electionMs);
  const database = isStopped && disk.kind === "member" ? tryDatabase(config, disk, program) : [];
  const version = program === "etcd" && disk.kind === "member" ? diagnoseVersion(config, launch) : [];
  return {
    ...section,
    findings: [
      ...assessOldData(config, disk, found.peers.length),
      ...database,
      ...version,
      ...section.findings,
    ],
  };
}

function diagnoseVersion(config: NodeConfig, launch: InspectedLaunch): readonly Finding[] {
  try {
    const stored = withDiskErrors("read the member's data", () =>
      hasMemberData(config) ? replayMembers(openMemberFiles(getDataPaths(config))) : undefined,
    );
    return assessStoredVersion(findRelease(launch), stored?.format);
  } catch (failure) {
    // Other findings explain data that cannot be read.
    if (isExpectedError(failure)) return [];
    throw failure;
  }
}

async function diagnoseListeners(
  config: NodeConfig,
  state: MemberState,
  { timeoutMs }: DiagnoseOptions,
): Promise<{ readonly section: ReportSection; readonly isStopped: boolean }> {
  const advertised = state.isProxy ? [] : await tryAdvertised(config, timeoutMs);
  const { pid, agentPid, findings } = await tryListen(config, state);
  let seen = "";
  if (pid !== undefined) seen = `the member is running as process ${pid}`;
  else if (agentPid !== undefined)
    seen = `\`quorate join\` is running as process ${agentPid}, but the member is not running`;
  else if (findings.length === 0) seen = "the member is not running, and its ports are free";
  const isStopped = pid === undefined && findings.every(({ severity }) => severity !== "unchecked");
  return { section: { name: "listen", seen, findings: [...findings, ...advertised] }, isStopped };
}

/**
 * Finds the founding peers in `--initial-cluster`, DNS or the token.
 * @param data The member's data directory, if it has a log.
 */
async function diagnoseFounders(
  config: NodeConfig,
  launch: InspectedLaunch,
  self: ExaminedMember | undefined,
  data: DiskFacts | undefined,
  options: DiagnoseOptions,
): Promise<FoundingPeers> {
  const { discovery, discoveryV3, discoverySrv: domain, discoverySrvName: suffix } = config;
  let found: FoundingPeers = {
    section: undefined,
    peers: listPeerAddresses(parseListedMembers(config.initialCluster)),
    isIncomplete: false,
  };
  if (domain !== "") {
    const reader = launch.joinArgv === undefined ? launch.program : "quorate";
    found = await diagnoseDns({ domain, suffix, reader }, self, options);
    // The peers' certificates may be valid only for the addresses that the member will use.
    if (await usesAddresses(config).catch(() => false)) {
      const peers = found.peers.map(async ({ name, url }) => ({
        name,
        url: await withAddress(url).catch(() => url),
      }));
      found = { ...found, peers: await Promise.all(peers) };
    }
  } else if (discovery !== "" || discoveryV3 !== undefined) {
    const token =
      discoveryV3 === undefined ? discovery : `${discoveryV3.token} at ${discoveryV3.endpoints.join(", ")}`;
    const facts = await (discoveryV3 === undefined
      ? queryTokenAsMember(config, launch, options)
      : queryTokenV3(discoveryV3, options.timeoutMs));
    found = diagnoseToken(token, facts, self, {
      protocol: discoveryV3 === undefined ? "v2" : "v3",
      usedDataDirs: data === undefined ? [] : [data.dataDir],
      fallsBackToProxy:
        config.discoveryFallback === "proxy" &&
        (launch.program === "quorate" || launch.joinArgv !== undefined),
    });
  }
  const { section } = found;
  // Unlike an open token, a signed token still matters after the first start, so its errors are not downgraded.
  if (looksLikeJoinUrl(config.discovery))
    return data === undefined ? found : { ...found, isIncomplete: false };
  if (
    data === undefined ||
    section === undefined ||
    section.findings.some(({ code }) => code === "data_dir_old")
  )
    return found;
  // The domain may be short, so a host name can go on after it.
  const infix = `.${domain.replace(/\.$/, "")}.`;
  const hasNames = (data.members?.current ?? []).some(({ urls }) =>
    urls.some((url) => domain !== "" && `${getUrlHost(url)}.`.includes(infix)),
  );
  const condition = hasNames ? `, as long as the members' own names in ${domain} resolve` : "";
  const findings = section.findings.map((finding) =>
    finding.severity !== "error"
      ? finding
      : (finding.code === "token_unreachable" ? unchecked : warning)(
          finding.code,
          finding.what,
          `none needed to restart from ${data.dataDir}${condition}; only for a new, empty cluster, ${SEE_START_OVER}`,
        ),
  );
  return { ...found, isIncomplete: false, section: { ...section, findings } };
}

/**
 * Adds the peers from the member's log, which are the peers that it will contact. The member's own URLs are included,
 * because a running member can list its peers.
 */
function withStoredPeers(found: FoundingPeers, config: NodeConfig, disk: DiskFacts): FoundingPeers {
  if (found.isIncomplete) return found;
  const stored = disk.members?.current ?? [];
  // Query the configured members only if the log has no other members. In that case, they may be the cluster that this
  // member was meant to join.
  const peers = [
    ...listPeerAddresses(stored),
    ...((disk.members?.added ?? 0) > 1 ? [] : found.peers),
    ...listPeerAddresses([{ name: config.name, urls: config.advertisePeerUrls }]),
  ];
  return {
    ...found,
    peers: peers.filter(({ url }, at) => peers.findIndex((each) => each.url === url) === at),
  };
}
