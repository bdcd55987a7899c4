/**
 * Examines one member. The checks follow the order in which a member starts, so that a cause is reported before its
 * effects.
 */

import { existsSync } from "node:fs";
import { getSocketPath } from "#agent/api/port-record.ts";
import { describeData } from "#agent/member/data/read-data.ts";
import { extractToken } from "#client/http/token-url.ts";
import { looksLikeJoinUrl } from "#etcd/config/agent-only.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { openNonceMark } from "#etcd/data-dir/registration-mark.ts";
import { isExpectedError } from "#lib/errors.ts";
import { getRegistrationMark } from "#node/bootstrap/bootstrap.ts";
import { usesAddresses, withAddress } from "#node/bootstrap/srv-members.ts";
import { SIGNED_TOKEN } from "#wire/signed/messages.ts";
import { assessDisk } from "./assess/disk.ts";
import { assessFlags } from "./assess/flags.ts";
import { assessAgreement, assessNetwork, assessOldData, assessProxy } from "./assess/founders.ts";
import { assessStoredVersion } from "./assess/release.ts";
import type { ExaminedMember } from "./assess/token.ts";
import { addVerdict, assessAgents } from "./assess/verdict.ts";
import { queryAgents } from "./collect/agents.ts";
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
import { tryDefaults } from "./dry-run/defaults.ts";
import { tryFiles, withLocalPaths } from "./dry-run/files.ts";
import { tryJoiner } from "./dry-run/joiner.ts";
import { type MemberState, tryListen } from "./dry-run/listen.ts";
import { tryWildcard } from "./dry-run/wildcard.ts";
import { type InspectedLaunch, type LaunchSite, SAMPLE_ADDRESS } from "./files/launch.ts";
import { findRelease } from "./find-release.ts";
import { type Finding, type ReportSection, unchecked, warning } from "./finding.ts";
import { getUrlHost, isLoopback, parseListedMembers } from "./hosts.ts";
import type { InspectedSettings } from "./read-node.ts";

const RUN_THERE =
  "run doctor where the member runs, or run `quorate doctor CLIENT_URL` after the member has started";

/**
 * Returns the report's sections for one member.
 * @param earlier The members that the same report has already examined.
 */
export async function diagnoseNode(
  node: InspectedSettings,
  earlier: readonly NodeConfig[],
  options: DiagnoseOptions,
): Promise<readonly ReportSection[]> {
  const { launch, config: given, join, derivedTls, key, findings } = await tryDefaults(node);
  const { site, origin } = launch;
  if (given === undefined) return [{ name: "flags", seen: origin, findings }];
  const config = withLocalPaths(given, site);
  const isVisible = [given.dataDir, given.walDir].every(
    (path) => path === "" || site.localPath(path) !== undefined,
  );
  const disk = isVisible ? inspectDisk(config) : undefined;
  const hasLog = disk?.identity !== undefined || disk?.damage !== undefined;
  const isRegistered = isVisible && hasRegistered(config);
  // A former proxy with a join URL may not stay a proxy: it checks at each start whether it can replace a member.
  const staysProxy = disk?.kind === "proxy" && !join?.hasJoinUrl;
  const isProxy = staysProxy || disk?.kind === "both" || (disk?.kind !== "member" && config.proxy !== "off");
  const isUnknown = disk === undefined || disk.problem !== undefined;

  const files = await tryFiles(given, site, { ...derivedTls, key });
  const flags = assessFlags({
    config,
    hasJoinUrl: join?.hasJoinUrl === true,
    hasLog,
    isProxy,
    certificates: files.certificates,
    now: new Date(),
  });
  const listen = await diagnoseListeners(config, site, { disk, isProxy, isRegistered }, options);
  // A proxy is not a member, and a template's name and address are not known.
  const self =
    isProxy || site.isTemplate === true
      ? undefined
      : { name: config.name, urls: config.advertisePeerUrls, mayReturn: hasLog || isRegistered || isUnknown };
  const found = await diagnoseFounders(config, launch, self, hasLog ? disk : undefined, options);
  // A member with data can start without the secret. But without it, doctor can neither find the member's token nor
  // derive its certificates.
  const lacksSecret = join?.hasJoinUrl === true && key === undefined;
  const settings = [
    ...findings,
    ...(hasLog || lacksSecret ? [] : await tryFirstStart(config, site, isProxy)),
    ...(hasLog || isProxy ? [] : [...assessNetwork(config, site), ...assessAgreement(config, earlier)]),
    ...files.findings,
    ...flags.findings,
    ...(await tryWildcard(files.certificates, config, site)),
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
  // A failed or frozen member does not run, but its agent does.
  const hasAgent = !listen.isStopped || existsSync(getSocketPath(config.dataDir));
  const agents =
    key !== undefined && site.network === "local" && !isUnknown && hasAgent
      ? assessAgents(await queryAgents(() => options.openAgents(key, config.dataDir), found.signed))
      : undefined;
  const context = { tls, clientTls, config, disk, isNew, isStopped: listen.isStopped, agents };
  const isJoining =
    join?.hasJoinUrl === true &&
    !lacksSecret &&
    self !== undefined &&
    !hasLog &&
    !isUnknown &&
    !found.isIncomplete;
  const sections = [
    { ...flags, seen: origin === "" ? flags.seen : `${flags.seen} (${origin})`, findings: settings },
    diagnoseDisk(config, launch, disk, found, listen.isStopped),
    listen.section,
    ...(found.section === undefined ? [] : [found.section]),
    ...(isJoining && site.network === "local" ? [await tryJoiner(join, config, launch)] : []),
    ...(site.network === "local" && !(lacksSecret && derivedTls?.peer)
      ? await diagnosePeers(hasLog ? withStoredPeers(found, config, disk) : found, context, options)
      : []),
  ];
  return addVerdict(sections, found.reported, agents);
}

function hasRegistered(config: NodeConfig): boolean {
  const token = extractToken(config.discovery);
  if (!SIGNED_TOKEN.test(token)) return getRegistrationMark(config).exists();
  return openNonceMark(getDataPaths(config).member, token).read() !== undefined;
}

function diagnoseDisk(
  config: NodeConfig,
  launch: InspectedLaunch,
  disk: DiskFacts | undefined,
  found: FoundingPeers,
  isStopped: boolean,
): ReportSection {
  const { program, site } = launch;
  if (disk === undefined)
    return describeInvisibleDisk(
      "not checked",
      "the data directory is not visible on this machine, and old data in it would override these settings",
      "run `quorate doctor DIRECTORY` on the machine that has the data",
    );
  if (disk.problem?.code === "EACCES" && (site.account !== undefined || site.localPath("/") === undefined))
    return describeInvisibleDisk(
      disk.dataDir,
      `you do not have access to ${disk.dataDir}, but the member may run as another user`,
      "run doctor with sudo",
    );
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
    return assessStoredVersion(findRelease(launch), describeData(config)?.format);
  } catch (failure) {
    // Other findings explain data that cannot be read.
    if (isExpectedError(failure)) return [];
    throw failure;
  }
}

function describeInvisibleDisk(seen: string, what: string, fix: string): ReportSection {
  return { name: "disk", seen, findings: [unchecked("data_dir_not_visible", what, fix)] };
}

async function diagnoseListeners(
  config: NodeConfig,
  site: LaunchSite,
  state: MemberState,
  { timeoutMs }: DiagnoseOptions,
): Promise<{ readonly section: ReportSection; readonly isStopped: boolean }> {
  const advertised = state.isProxy ? [] : await tryAdvertised(config, site, timeoutMs);
  if (site.network !== "local") {
    const location = site.network === "container" ? "in a container's network" : "on another machine";
    const sample =
      site.isTemplate === true
        ? `; ${SAMPLE_ADDRESS} is a placeholder for values that are set at startup`
        : "";
    const skipped = unchecked(
      "network_not_visible",
      `the member runs ${location}, so doctor could not bind its ports, resolve its names or reach its peers`,
      RUN_THERE,
    );
    return {
      section: { name: "listen", seen: `not checked${sample}`, findings: [...advertised, skipped] },
      isStopped: false,
    };
  }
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
  const { site } = launch;
  let found: FoundingPeers = {
    section: undefined,
    peers: listPeerAddresses(parseListedMembers(config.initialCluster)),
    isIncomplete: false,
  };
  if (domain !== "" && site.network === "local") {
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
    const host = URL.parse(discoveryV3?.endpoints[0] ?? discovery)?.hostname ?? "";
    const isInside =
      site.network !== "local" &&
      (isLoopback(host) || host === SAMPLE_ADDRESS || site.hosts?.has(host) === true);
    const facts = isInside
      ? undefined
      : await (discoveryV3 === undefined
          ? queryTokenAsMember(config, launch, options)
          : queryTokenV3(discoveryV3, options.timeoutMs));
    if (facts === undefined || (facts.type === "unreachable" && site.network !== "local")) {
      const why = isLoopback(host)
        ? `${host} is the member's own container or machine, and the discovery service may not run there`
        : "the discovery service cannot be reached from this machine";
      return {
        ...found,
        section: { name: "token", seen: token, findings: [unchecked("token_not_visible", why, RUN_THERE)] },
      };
    }
    found = diagnoseToken(token, facts, self, {
      usedDataDirs: data === undefined ? [] : [data.dataDir],
      isForNewMachines: site.network === "remote" && self === undefined && config.proxy === "off",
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
  const hasNames = (data.members?.current ?? []).some(({ urls }) =>
    urls.some((url) => domain !== "" && getUrlHost(url).endsWith(`.${domain}`)),
  );
  const condition = hasNames ? `, as long as the members' own names in ${domain} resolve` : "";
  const findings = section.findings.map((finding) =>
    finding.severity !== "error"
      ? finding
      : (finding.code === "token_unreachable" ? unchecked : warning)(
          finding.code,
          finding.what,
          `none needed to restart from ${data.dataDir}${condition}; to form a new cluster, move that directory aside and run doctor again`,
        ),
  );
  return { ...found, isIncomplete: false, section: { ...section, findings } };
}

/**
 * Adds the peers from the member's log, which are the peers that it will contact. The member's own URLs are included,
 * because a running member can list its peers.
 */
function withStoredPeers(
  found: FoundingPeers,
  config: NodeConfig,
  disk: DiskFacts | undefined,
): FoundingPeers {
  if (found.isIncomplete) return found;
  const stored = disk?.members?.current ?? [];
  // Query the configured members only if the log has no other members. In that case, they may be the cluster that this
  // member was meant to join.
  const peers = [
    ...listPeerAddresses(stored),
    ...((disk?.members?.added ?? 0) > 1 ? [] : found.peers),
    ...listPeerAddresses([{ name: config.name, urls: config.advertisePeerUrls }]),
  ];
  return {
    ...found,
    peers: peers.filter(({ url }, at) => peers.findIndex((each) => each.url === url) === at),
  };
}
