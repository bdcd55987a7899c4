/** Looks at all that is known of a cluster. What one look finds, others go on from: a token names the peers to ask. */

import { EnvironmentError, RefusedError } from "../../lib/errors.ts";
import { silentLogger } from "../../lib/logger.ts";
import { registrationOf } from "../../node/bootstrap/bootstrap.ts";
import type { NodeConfig } from "../../node/config/node-config.ts";
import { isEmpty, openTlsSide } from "../../node/member/tls-side.ts";
import type { ClientTls as TlsFiles } from "../../wire/net/http-client.ts";
import type { ClientTls } from "../../wire/pki/tls.ts";
import { askCertificate } from "./ask-certificates.ts";
import { askDisk, type DiskFacts } from "./ask-disk.ts";
import { askDns } from "./ask-dns.ts";
import { askHealth } from "./ask-health.ts";
import { askPeer, type PeerAddress, type PeerFacts } from "./ask-peers.ts";
import { askToken, askTokenV3 } from "./ask-token.ts";
import type { Section } from "./finding.ts";
import { type Advertised, hostOf } from "./hosts.ts";
import { judgeDisk } from "./judge-disk.ts";
import { judgeDns } from "./judge-dns.ts";
import { initialMembers, judgeFlags, refusedFlags } from "./judge-flags.ts";
import { judgeHealth } from "./judge-health.ts";
import { judgePeers } from "./judge-peers.ts";
import { judgeToken, type Self, type TokenFacts } from "./judge-token.ts";
import { openFiles } from "./open-files.ts";
import type { Subject } from "./subject.ts";

export interface DiagnoseOptions {
  /** For whatever is asked with TLS, where no node's own files say it. */
  readonly tls: TlsFiles;
  /** Of each question. */
  readonly timeoutMs: number;
}

/** What is found of a member's peer URL is found of its client URL, too, by these codes. */
const SAID_OF_CLIENTS: Readonly<Record<string, string>> = {
  peer_refused: "member_down",
  peer_silent: "member_down",
  peer_mute: "endpoint_mute",
  clock_skew: "clock_skew",
  version_skew: "version_skew",
};

/** etcd's, where nothing else is known. */
const ELECTION_MS = 1000;

/** @throws EnvironmentError, RefusedError for what cannot be asked at all. */
export async function diagnose(subject: Subject, options: DiagnoseOptions): Promise<readonly Section[]> {
  const tls = openFiles(options.tls);
  const sections: Section[] = [];
  for (const node of subject.nodes)
    sections.push(...(typeof node === "string" ? [refusedFlags(node)] : await diagnoseNode(node, options)));
  for (const url of subject.tokenUrls) {
    const found = lookAtToken(url, await askToken(url, options.tls, options.timeoutMs), undefined);
    sections.push(found.section, ...(await lookAtPeers(found, { tls }, options)));
  }
  for (const domain of subject.domains) {
    const found = await lookAtDns({ domain, suffix: "" }, undefined, options);
    sections.push(found.section, ...(await lookAtPeers(found, { tls }, options)));
  }
  if (subject.endpoints.length > 0) {
    const health = await askHealth(subject.endpoints, tls, options.timeoutMs);
    sections.push(judgeHealth({ ...health, now: new Date(), isAutoTls: false }));
  }
  for (const dataDir of subject.dataDirs)
    sections.push(judgeDisk(askDisk({ dataDir, walDir: "" }), ELECTION_MS));
  return sections;
}

async function diagnoseNode(config: NodeConfig, options: DiagnoseOptions): Promise<readonly Section[]> {
  const disk = askDisk(config);
  const hasLog = disk.identity !== undefined || disk.damage !== undefined;
  const mayReturn = hasLog || registrationOf(config).isThere();
  const isProxy = disk.kind === "proxy" || (disk.kind !== "member" && config.proxy !== "off");
  // A proxy needs no place among the members.
  const self = isProxy ? undefined : { name: config.name, urls: config.advertisePeerUrls, mayReturn };
  const certificates = [
    askCertificate("client", config.clientTls),
    askCertificate("peer", config.peerTls),
  ].filter((own) => own !== undefined);
  const flags = judgeFlags({ config, hasLog, isProxy, certificates, now: new Date() });
  const found = await lookAtFounders(config, self, options);
  const [peerTls, clientTls] = [await openSide("peer", config), await openSide("client", config)];
  return [
    flags,
    ...(found.section === undefined ? [] : [found.section]),
    ...(await lookAtPeers(found, { tls: peerTls, clientTls, config, disk }, options)),
    judgeDisk(disk, config.electionMs),
  ];
}

/** However the node is told of them. */
async function lookAtFounders(
  { discovery, discoveryV3, discoverySrv, discoverySrvName, initialCluster }: NodeConfig,
  self: Self | undefined,
  options: DiagnoseOptions,
): Promise<Found & { readonly section: Section | undefined }> {
  const { tls, timeoutMs } = options;
  if (discovery !== "") return lookAtToken(discovery, await askToken(discovery, tls, timeoutMs), self);
  if (discoveryV3 !== undefined) {
    const what = `${discoveryV3.token} at ${discoveryV3.endpoints.join(", ")}`;
    return lookAtToken(what, await askTokenV3(discoveryV3, timeoutMs), self);
  }
  if (discoverySrv !== "")
    return lookAtDns({ domain: discoverySrv, suffix: discoverySrvName }, self, options);
  return { section: undefined, peers: addressesOf(initialMembers(initialCluster)), isIncomplete: false };
}

interface Found {
  readonly peers: readonly PeerAddress[];
  /** Some are not known yet. */
  readonly isIncomplete: boolean;
}

function lookAtToken(
  what: string,
  facts: TokenFacts,
  self: Self | undefined,
): Found & { readonly section: Section } {
  const section = judgeToken(what, facts, self);
  if (facts.type !== "found") return { section, peers: [], isIncomplete: true };
  const members = facts.values.slice(0, Number(facts.size));
  return {
    section,
    peers: addressesOf(initialMembers(members.join(","))),
    isIncomplete: members.length < Number(facts.size),
  };
}

async function lookAtDns(
  question: { readonly domain: string; readonly suffix: string },
  self: Self | undefined,
  { timeoutMs }: DiagnoseOptions,
): Promise<Found & { readonly section: Section }> {
  const facts = await askDns(question, (self?.urls ?? []).map(hostOf), timeoutMs);
  const peers = (["https", "http"] as const).flatMap((scheme) => {
    const answer = facts.answers[scheme];
    return answer.type !== "records"
      ? []
      : answer.records
          // Told by the section of DNS.
          .filter(({ target }) => facts.addresses.get(target)?.length !== 0)
          .map(({ target, port }) => ({ name: "", url: `${scheme}://${target}:${port}` }));
  });
  return { section: judgeDns(facts, self), peers, isIncomplete: false };
}

interface Context {
  /** Towards peers. */
  readonly tls: ClientTls;
  readonly clientTls?: ClientTls;
  readonly config?: NodeConfig;
  readonly disk?: DiskFacts;
}

/** The peers, and the health of the cluster that they are. */
async function lookAtPeers(
  { peers: known, isIncomplete }: Found,
  { tls, clientTls = tls, config, disk }: Context,
  { timeoutMs }: DiagnoseOptions,
): Promise<readonly Section[]> {
  if (known.length === 0) return [];
  const own = new Set(config?.advertisePeerUrls);
  const askAll = async (peers: readonly PeerAddress[]): Promise<readonly PeerFacts[]> =>
    Promise.all(peers.map(async (peer) => askPeer(peer, tls, timeoutMs, isIncomplete)));
  let peers = await askAll(known);
  // A cluster that runs knows better than the list that it was founded by.
  const members = peers.find(({ answer }) => answer !== undefined)?.answer?.members ?? [];
  if (members.length > 0) {
    const now = addressesOf(members.map(({ name, peerUrls }) => ({ name, urls: peerUrls })));
    const asked = new Map(peers.map((peer) => [peer.url, peer]));
    const others = await askAll(now.filter(({ url }) => !asked.has(url)));
    const answering = peers.filter(
      ({ url, answer }) => answer !== undefined && now.every((each) => each.url !== url),
    );
    peers = [
      ...now.flatMap((each) =>
        [asked.get(each.url) ?? others.find(({ url }) => url === each.url)].flatMap((found) =>
          found === undefined ? [] : [{ ...found, name: each.name }],
        ),
      ),
      ...answering,
    ];
  }
  const srvDomain =
    config !== undefined && config.discoverySrv !== "" && config.peerTls.trustedCaFile === ""
      ? config.discoverySrv
      : undefined;
  // Whoever asks about a node may not have started it yet.
  const others = peers.filter(({ url, connection }) => !own.has(url) || connection.type === "connected");
  if (others.length === 0) return [];
  const section = judgePeers({
    peers: others,
    identity: disk?.identity,
    newcomer: newcomerIn(config, disk),
    isIncomplete,
    srvDomain,
    isAutoTls: config?.peerTls.autoTls === true,
    electionMs: config?.electionMs,
    now: new Date(),
  });
  const reachable = new Set(peers.filter(({ answer }) => answer !== undefined).map(({ url }) => url));
  const endpoints = members
    .filter(({ peerUrls }) => peerUrls.some((url) => reachable.has(url)))
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  if (endpoints.length === 0) return [section];
  const health = judgeHealth({
    ...(await askHealth(endpoints, clientTls, timeoutMs)),
    now: new Date(),
    isAutoTls: config?.clientTls.autoTls === true,
  });
  // Said once, by what its peers see of it.
  const said = new Set(section.findings.map(({ code }) => SAID_OF_CLIENTS[code] ?? ""));
  return [section, { ...health, findings: health.findings.filter(({ code }) => !said.has(code)) }];
}

/** A token or DNS say themselves whether it is one of theirs. */
function newcomerIn(config: NodeConfig | undefined, disk: DiskFacts | undefined): Advertised | undefined {
  if (config === undefined || config.initialCluster === "" || disk?.identity !== undefined) return undefined;
  return initialMembers(config.initialCluster).find(({ name }) => name === config.name);
}

const addressesOf = (
  members: readonly { readonly name: string; readonly urls: readonly string[] }[],
): readonly PeerAddress[] => members.flatMap(({ name, urls }) => urls.map((url) => ({ name, url })));

/** As the node itself connects. Without its files where they cannot be used, which the section of flags says. */
async function openSide(which: "client" | "peer", config: NodeConfig): Promise<ClientTls> {
  const flags = which === "client" ? config.clientTls : config.peerTls;
  const nothing = { caFile: "", certFile: "", keyFile: "" };
  // Would make one.
  if (flags.autoTls && isEmpty(flags)) return openFiles(nothing);
  try {
    return (await openTlsSide(which, config, silentLogger)).client;
  } catch (failure) {
    if (failure instanceof EnvironmentError || failure instanceof RefusedError) return openFiles(nothing);
    throw failure;
  }
}
