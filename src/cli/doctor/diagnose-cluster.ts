/** Follows a token or a domain to the peers that it names, and the peers to the cluster that they form. */

import { ServerProbe } from "#cli/support/server-probe.ts";
import type { VerifiedState } from "#discovery-api/client/signed/verify-state.ts";
import { isDisowned, parseClusterId } from "#discovery-api/client/token-peers.ts";
import { fingerprintMembers } from "#discovery-api/signed/members.ts";
import type { ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { looksLikeJoinUrl } from "#etcd-core/config/agent-only.ts";
import type { NodeConfig } from "#etcd-core/config/node-config.ts";
import { type HostPort, joinHostPort } from "#lib/host-port.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { systemResolver } from "#lib/resolver.ts";
import type { ClientTls, TlsFiles } from "#net/pki/tls.ts";
import { findUrlDifference } from "#node/bootstrap/same-urls.ts";
import { SYNC_TOKEN } from "./assess/client-records.ts";
import { assessDns, type DnsFacts, getSrvRecords } from "./assess/dns.ts";
import { assessRunningCluster, isMute } from "./assess/health.ts";
import { assessListing, type TokenListing } from "./assess/listing.ts";
import { assessPeers } from "./assess/peers.ts";
import { assessMajority, assessSignedToken, judgeToken, type SignedFacts } from "./assess/signed-token.ts";
import { assessSrvMembers, type SrvMember } from "./assess/srv-members.ts";
import { assessStrangers } from "./assess/strangers.ts";
import { assessToken, type ExaminedMember, type TokenFacts, type TokenUse } from "./assess/token.ts";
import { omitRepeated } from "./assess/verdict.ts";
import type { DiskFacts } from "./collect/disk.ts";
import { queryDns } from "./collect/dns.ts";
import { queryHealth } from "./collect/health.ts";
import { type PeerAddress, type PeerFacts, queryPeer } from "./collect/peers.ts";
import { diagnoseClientRecords, type PublishedRecords } from "./diagnose-client-records.ts";
import { tryJoin } from "./dry-run/bootstrap.ts";
import { adviseMovingData, error, type Finding, type ReportSection, unchecked } from "./finding.ts";
import { type AdvertisedMember, getUrlHost, parseListedMembers } from "./hosts.ts";

export interface DiagnoseOptions {
  /**
   * The TLS files for client URLs. These and the next two sets are used only if no member's settings provide any files.
   */
  readonly tls: TlsFiles;
  readonly serviceTls: TlsFiles;
  readonly peerTls: TlsFiles;
  /** The time limit for each request. */
  readonly timeoutMs: number;
  /** `--name-server`, or the setting of the examined member. */
  readonly nameServers?: readonly HostPort[];
  /** Whether to follow SRV records for plain HTTP although TLS files are set. */
  readonly insecureDiscovery?: boolean;
  /** Returns the join URL that the given one is replacing. */
  readonly findPrevious?: (joinUrl: string) => string | undefined;
}

export interface FoundingPeers extends PublishedRecords {
  readonly section: ReportSection | undefined;
  /** True while some founding members have not registered. */
  readonly isIncomplete: boolean;
  /** True for a signed token, where `quorate join` opens no port until all founders have registered. */
  readonly startsLate?: boolean;
  /** The cluster as its complete token describes it. */
  readonly listing?: TokenListing | undefined;
  /** The cluster as DNS describes it. */
  readonly records?: readonly SrvMember[];
  /** The messages of a signed token, which name the agents. */
  readonly signed?: VerifiedState;
  /** The health of the cluster according to those messages. */
  readonly reported?: ReportedVerdict;
}

/** Assesses a token, and returns the peers to query next. @param what The token's name in the report. */
export function diagnoseToken(
  what: string,
  facts: TokenFacts | SignedFacts,
  self: ExaminedMember | undefined,
  use: TokenUse,
): FoundingPeers & { readonly section: ReportSection } {
  const section =
    facts.type === "signed" ? assessSignedToken(what, facts, self) : assessToken(what, facts, self, use);
  if (facts.type === "dns") {
    // Prefer the names, because the peers' certificates need not be valid for their addresses.
    const peers = facts.members.map(({ name, url, listedUrl, isResolvable }) => ({
      name,
      url: isResolvable ? url : listedUrl,
    }));
    return {
      section,
      peers,
      isIncomplete: false,
      records: facts.members,
      clientRecords: facts.followed?.clientRecords,
      overridesObserved: facts.followed?.overridesObserved,
      tokenPeers: facts.followed?.peers,
      observed: facts.followed?.observed,
    };
  }
  if (facts.type === "found") {
    const values = facts.values.slice(0, Number(facts.size));
    const members = values.flatMap(parseListedMembers);
    const isIncomplete = values.length < Number(facts.size);
    const listing = facts.service?.listing ?? {
      clusterId: undefined,
      members: members.map(({ name, urls }) => ({ name, peerUrls: urls })),
    };
    return {
      section,
      clientRecords: facts.service?.followed?.clientRecords,
      overridesObserved: facts.service?.followed?.overridesObserved,
      tokenPeers: facts.service?.followed?.peers,
      observed: facts.service?.followed?.observed,
      peers: listPeerAddresses(listing.members.map(({ name, peerUrls }) => ({ name, urls: peerUrls }))),
      isIncomplete,
      listing: isIncomplete ? undefined : listing,
    };
  }
  if (facts.type !== "signed" || facts.state instanceof Error)
    return { section, peers: [], isIncomplete: true };
  const { descriptor, registrations, report } = facts.state;
  return {
    section,
    peers: listPeerAddresses(
      (report?.members ?? registrations).map(({ name, peerUrls }) => ({ name, urls: peerUrls })),
    ),
    isIncomplete: report === undefined && registrations.length !== descriptor?.size,
    startsLate: true,
    listing: report,
    signed: facts.state,
    reported: judgeToken(facts.state, facts.now),
  };
}

/** Assesses a domain's SRV records, and returns the targets that have an address as the peers to query next. */
export async function diagnoseDns(
  question: Pick<DnsFacts, "domain" | "suffix" | "reader">,
  self: ExaminedMember | undefined,
  { timeoutMs, nameServers = [] }: DiagnoseOptions,
): Promise<FoundingPeers & { readonly section: ReportSection }> {
  const nameServer = nameServers.map(({ host, port }) => joinHostPort(host, port)).join(",");
  const facts = await queryDns({ ...question, nameServer }, (self?.urls ?? []).map(getUrlHost), timeoutMs);
  const peers = (["https", "http"] as const).flatMap((scheme) =>
    getSrvRecords(facts.answers[scheme])
      // The DNS section reports targets without an address.
      .filter(({ target }) => facts.addresses.get(target)?.length !== 0)
      .map(({ target, port }) => ({ name: "", url: `${scheme}://${target}:${port}` })),
  );
  const { clientRecords, isToken: isTokenDomain } = facts;
  return {
    section: assessDns(facts, self),
    peers,
    isIncomplete: false,
    records: peers,
    clientRecords,
    isTokenDomain,
  };
}

interface Context {
  /** The TLS settings for peer URLs. */
  readonly tls: ClientTls;
  readonly clientTls?: ClientTls;
  /** What the user has passed for the client URLs, if doctor examines a token or a domain on its own. */
  readonly clientFiles?: TlsFiles;
  readonly config?: NodeConfig;
  readonly disk?: DiskFacts | undefined;
  /** The examined member has no data, and no token decides whether it may join. */
  readonly isNew?: boolean;
  /** The examined member is not running, so whatever answers at its URL is another program. */
  readonly isStopped?: boolean;
  /** The section of the cluster's agents, if they were asked. */
  readonly agents?: ReportSection | undefined;
}

/** Examines the peers, and then the health of their cluster. */
export async function diagnosePeers(
  found: FoundingPeers,
  context: Context,
  { timeoutMs }: Pick<DiagnoseOptions, "timeoutMs">,
): Promise<readonly ReportSection[]> {
  const { peers: known, isIncomplete, startsLate = false, listing, records, tokenPeers } = found;
  if (known.length === 0) return [];
  const { tls, clientTls = tls, clientFiles, config, disk, isNew = false, isStopped = false } = context;
  const own = await findOwnUrls(known, config);
  const queryAll = async (peers: readonly PeerAddress[]): Promise<readonly PeerFacts[]> =>
    Promise.all(
      peers
        .filter(({ url }) => !isStopped || !own.has(url))
        .map(async (peer) => queryPeer(peer, new ServerProbe(tls, timeoutMs), isIncomplete)),
    );
  let peers = await queryAll(known);
  if (isIncomplete && startsLate) peers = peers.filter(({ connection }) => connection.type !== "refused");
  const isLookalike = ({ answer }: PeerFacts): boolean =>
    answer !== undefined &&
    answer.clusterId === tokenPeers?.foundersId &&
    disk?.identity === undefined &&
    isDisowned(answer, found.observed);
  // A running cluster's member list is more current than the list that founded it.
  const likeliest = findLikeliestCluster(
    peers.filter((peer) => !isLookalike(peer)),
    tokenPeers?.foundersId ?? parseClusterId(listing?.clusterId),
  );
  const ownId = findOwnId(found, likeliest, disk);
  const running = ownId === undefined || ownId === likeliest?.clusterId ? likeliest : undefined;
  const members = running?.members ?? [];
  const isStranger = (peer: PeerFacts): boolean =>
    ownId !== undefined &&
    peer.answer !== undefined &&
    (peer.answer.clusterId !== ownId || isLookalike(peer)) &&
    // Without the token's cluster ID, only a member list can show who has taken whose address.
    (tokenPeers?.foundersId !== undefined || members.some(({ peerUrls }) => peerUrls.includes(peer.url)));
  // --force-new-cluster is meant for a member whose peers are lost, so their absence is not a finding.
  if (config?.forceNewCluster === true && disk?.identity !== undefined && isStopped && running === undefined)
    return [];
  if (members.length > 0) {
    const now = listPeerAddresses(members.map(({ name, peerUrls }) => ({ name, urls: peerUrls })));
    const queried = new Map(peers.map((peer) => [peer.url, peer]));
    for (const peer of await queryAll(now.filter(({ url }) => !queried.has(url))))
      queried.set(peer.url, peer);
    // A former member's address is anybody's to use. The client records are checked separately.
    const answering = peers.filter(
      (peer) => peer.answer !== undefined && !isStranger(peer) && now.every(({ url }) => url !== peer.url),
    );
    const current = now.flatMap(({ name, url }) => {
      const peer = queried.get(url);
      return peer === undefined ? [] : { ...peer, name };
    });
    peers = [...current, ...answering];
  }
  const srvDomain =
    config !== undefined && config.discoverySrv !== "" && config.peerTls.trustedCaFile === ""
      ? config.discoverySrv
      : undefined;
  if (peers.length === 0) return explainMissingPeers(context);
  const strangers = peers.filter(isStranger);
  const reachable = new Set(
    peers.filter((peer) => peer.answer !== undefined && !isStranger(peer)).map(({ url }) => url),
  );
  const reached = members.filter(({ peerUrls }) => peerUrls.some((url) => reachable.has(url)));
  const isMajorityReachable = reached.length > members.length / 2;
  const isOpenToken = listing !== undefined && !startsLate;
  const isJudged = context.agents?.isJudged === true;
  const clientProbe = new ServerProbe(clientTls, timeoutMs);
  const takenUrls = strangers.map(({ url }) => url);
  const lacksTls = clientFiles?.certFile === "";
  const seen = { running: likeliest, peers, memberOf: disk?.identity?.clusterId, lacksTls };
  const published = await diagnoseClientRecords(found, seen, clientProbe);
  const endpoints = reached.flatMap(
    ({ id, clientUrls }) => published.endpoints.get(id) ?? clientUrls.slice(0, 1),
  );
  const clients = await queryHealth(endpoints, clientProbe, takenUrls);
  const health = assessRunningCluster({
    ...clients,
    // The peers' section reports those.
    closedPeerUrls: [],
    takenUrls,
    isOpenToken,
    isMajorityReachable,
    newcomerUrls: isNew ? [...own] : [],
    size: listing?.clusterId === (running && formatId(running.clusterId)) ? listing?.size : undefined,
    isJudged,
    now: new Date(),
    isAutoTls: config?.clientTls.autoTls === true,
  });
  const responding = clients.endpoints.filter((endpoint) => !isMute(endpoint)).map(({ url }) => url);
  const responds = (id: bigint, clientUrls: readonly string[]): boolean =>
    responding.some((url) => clientUrls.includes(url) || url === published.endpoints.get(id));
  const sick = clients.members.filter(({ ID, clientURLs }) => !responds(ID, clientURLs));
  const assessed = assessPeers({
    // The agents' verdict covers every member, unless a member's own client URL shows that only its peer URL is at fault.
    sick:
      isJudged && clients.members.length === 0
        ? peers.map(({ url }) => url)
        : sick.flatMap(({ peerURLs }) => peerURLs),
    peers,
    strangers,
    isMajorityReachable,
    founded: members.filter(({ id, clientUrls }) => isOpenToken && responds(id, clientUrls)),
    identity: disk?.identity,
    isIncomplete,
    srvDomain,
    isAutoTls: config?.peerTls.autoTls === true,
    electionMs: config?.electionMs,
    now: new Date(),
  });
  const isJoining =
    isNew &&
    config !== undefined &&
    running !== undefined &&
    strangers.length === 0 &&
    assessed.findings.every(({ code }) => code !== "clusters_differ");
  const section = {
    ...assessed,
    members:
      !isOpenToken || running === undefined
        ? undefined
        : members.map(({ name, peerUrls, clientUrls }) => ({
            name,
            hasStarted: clientUrls.length > 0,
            answers: peerUrls.some((url) => reachable.has(url)),
          })),
    findings: [
      ...(isJoining ? await tryJoin(config, running) : []),
      ...assessIdentity(context, members, peers, own),
      ...(startsLate && !isIncomplete && !isJudged && !health.isJudged
        ? assessMajority(peers, listing !== undefined)
        : []),
      ...(ownId === undefined || strangers.length === 0 ? [] : assessStrangers(strangers, ownId, running)),
      ...(tokenPeers?.foundersId !== undefined && config === undefined && likeliest === undefined
        ? withSyncAdvice(assessed.findings)
        : assessed.findings),
      ...(listing === undefined || running === undefined ? [] : assessListing(listing, running, reachable)),
      ...(records?.length && running !== undefined
        ? await assessSrvMembers(records, members, systemResolver)
        : []),
      ...published.findings,
    ],
  };
  if (endpoints.length === 0) return [section];
  const findings = health.findings.map((finding) => excuseMissingFiles(finding, clientFiles));
  return [section, omitRepeated({ ...health, findings }, [section])];
}

/** A token or a domain does not tell its user that the members use TLS. Without the files, doctor knows of no fault. */
function excuseMissingFiles(finding: Finding, files: TlsFiles | undefined): Finding {
  const { code } = finding;
  const isExcused =
    (code === "endpoint_certificate" && files?.certFile === "") ||
    ((code === "certificate_authority" || code === "certificate_name_missing") && files?.caFile === "");
  return isExcused ? { ...finding, severity: "unchecked" } : finding;
}

/**
 * Picks the member list that most peers agree on, preferring the token's cluster. The peers can disagree, because a
 * former member's address may respond with an old list, or for another cluster.
 */
function findLikeliestCluster(peers: readonly PeerFacts[], tokenId: bigint | undefined): Cluster | undefined {
  const all = peers.flatMap(({ answer }) => answer ?? []);
  const own = all.filter(({ clusterId }) => clusterId === tokenId);
  const answers = own.length > 0 ? own : all;
  const toVote = ({ members }: Cluster): string => fingerprintMembers(members.map(withHexId));
  const countVotes = (cluster: Cluster): number =>
    answers.filter((each) => toVote(each) === toVote(cluster)).length;
  return answers.toSorted((a, b) => countVotes(b) - countVotes(a))[0];
}

/**
 * Returns the cluster of an open token or a DNS token, so that any other is a stranger. It is undefined if the examined
 * member's data belongs elsewhere, because only the user then knows which cluster is the right one.
 */
function findOwnId(
  { tokenPeers, isTokenDomain }: FoundingPeers,
  likeliest: Cluster | undefined,
  disk: DiskFacts | undefined,
): bigint | undefined {
  const id = tokenPeers?.foundersId ?? (tokenPeers || isTokenDomain ? likeliest?.clusterId : undefined);
  const memberOf = disk?.identity?.clusterId;
  return memberOf === undefined || (memberOf === id && id === likeliest?.clusterId) ? id : undefined;
}

/** If no member answers, the token may only have missed their replacement. The first finding says so. */
function withSyncAdvice(findings: readonly Finding[]): readonly Finding[] {
  const advice = `; if the token's cluster has other members now, ${SYNC_TOKEN}`;
  return findings.map((finding, at) => (at === 0 ? { ...finding, fix: finding.fix + advice } : finding));
}

export const listPeerAddresses = (members: readonly AdvertisedMember[]): readonly PeerAddress[] =>
  members.flatMap(({ name, urls }) => urls.map((url) => ({ name, url })));

/**
 * Reports a copied data directory or a changed peer URL. The cluster keeps a member's original peer URL, even if the
 * member's flags change later.
 */
function assessIdentity(
  { config, disk, isStopped = false }: Context,
  members: readonly Member[],
  peers: readonly PeerFacts[],
  own: ReadonlySet<string>,
): readonly Finding[] {
  const member = members.find(({ id }) => id === disk?.identity?.nodeId);
  if (config === undefined || member === undefined || member.peerUrls.some((url) => own.has(url))) return [];
  const recorded = member.peerUrls.join(",");
  if (peers.some(({ url, answer }) => member.peerUrls.includes(url) && answer !== undefined)) {
    const what = `${config.dataDir} is a copy of the data directory of ${member.name}, which is running at ${recorded}`;
    return isStopped ? [error("data_dir_copied", what, adviseMovingData(config.dataDir))] : [];
  }
  if (config.listenPeerUrls.some(({ text }) => member.peerUrls.includes(text))) return [];
  const advertised = config.advertisePeerUrls.join(",");
  // With a join URL, the member updates its URL when it starts.
  if (looksLikeJoinUrl(config.discovery) && isStopped) return [];
  return [
    error(
      "peer_url_changed",
      `the cluster expects ${config.name} at ${recorded}, but the member advertises ${advertised}`,
      `restore the old URL, or run \`etcdctl member update ${quoteForShell(formatId(member.id))} --peer-urls=${quoteForShell(advertised)}\` while the cluster has a quorum`,
    ),
  ];
}

/** Reports why there is no peer to query, unless the member is simply alone. */
function explainMissingPeers({ config, disk, isNew = false }: Context): readonly ReportSection[] {
  const report = (finding: Finding): readonly ReportSection[] => [
    { name: "peers", seen: "none known", findings: [finding] },
  ];
  if (isNew && config?.initialClusterState === "existing")
    return report(
      error(
        "cluster_unreachable",
        "--initial-cluster-state is existing, but there is no other member to join",
        "use the --initial-cluster value from `etcdctl member add`, or set --initial-cluster-state=new",
      ),
    );
  if (disk?.identity !== undefined && disk.members === undefined)
    return report(
      unchecked(
        "peers_unknown",
        "the other members are not listed in the settings or the write-ahead log",
        "start the member, and run doctor again",
      ),
    );
  return [];
}

/** Returns the URLs of the examined member, which the settings and the log may spell differently. */
async function findOwnUrls(
  peers: readonly PeerAddress[],
  config: NodeConfig | undefined,
): Promise<ReadonlySet<string>> {
  const own = new Set(config?.advertisePeerUrls);
  await Promise.all(
    peers.flatMap(({ url }) =>
      [...own].map(async (advertised) => {
        if ((await findUrlDifference([url], [advertised], systemResolver)) === undefined) own.add(url);
      }),
    ),
  );
  return own;
}
