/** Reads the state of this machine's member from its `/metrics` and `/members`, which need no quorum and no login. */

import { statSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { Metadata } from "#etcd-api/proto/metadata.ts";
import type { TlsFlags } from "#etcd-core/config/node-config.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { listSegments } from "#etcd-core/wal/log-reader.ts";
import { EnvironmentError, type Problem, toProblem } from "#lib/errors.ts";
import type { ListenUrl } from "#lib/flags/go-url.ts";
import { formatHostHeader, parseDialTarget } from "#net/client/dial-target.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { KeyPairFiles } from "#net/pki/key-pair.ts";
import { type ClusterMembers, hasLeader, type MemberStatus } from "../rules/machine-status.ts";
import { parseMemberMetrics } from "../rules/membership/peer-traffic.ts";
import { findFirstExpiry, findInvalidCertificate } from "./own-connector.ts";
import { OwnPort, type PortFailure, type PortResult } from "./own-port.ts";
import { toReportedMember } from "./read-cluster.ts";
import type { AgentSettings, MemberSettings } from "./settings/agent-settings.ts";

const TIMEOUT_MS = 800;
/** The timeout for `/version`, which we request to tell a busy member from one that does not serve clients yet. */
const VERSION_TIMEOUT_MS = 200;
const METRICS_BYTES_MAX = 4 * 1024 * 1024;
const STALLED: Problem = {
  problem: "the member does not answer its agent in time",
  advice: "check whether it is paused, overloaded or still reading its log",
};

interface OwnMember {
  /** Changes whenever a file is added to or removed from the WAL folder, or the folder is replaced. */
  readonly logVersion: string;
  readonly identity: Metadata;
  readonly client: OwnPort;
  readonly peer: OwnPort;
}

/** The connections are kept between calls. They close when they are idle, and do not keep the process alive. */
const ownMembers = new WeakMap<AgentSettings, OwnMember>();

/**
 * Reads the member's status. It takes about a second at most, and never rejects. Pass the same `settings` object each
 * time, so that the connections are reused. It sets `serves` only if that is false without a read (`ReadProbe`).
 */
export async function readMemberStatus(settings: AgentSettings, signal: AbortSignal): Promise<MemberStatus> {
  const status = await queryMember(settings, signal).catch(
    (error: unknown): MemberStatus => ({ role: "unknown", fault: toProblem(error) }),
  );
  const fault = hasLeader(status) ? undefined : (findInvalidCertificate(settings) ?? status.fault);
  // A member that rejects its agent's certificate may still serve its clients.
  const mayServe = hasLeader(status) || (status.role === "unknown" && status.fault !== STALLED);
  return {
    ...status,
    serves: mayServe ? undefined : false,
    fault,
    certificate: findFirstExpiry(settings.member),
  };
}

async function queryMember(settings: AgentSettings, signal: AbortSignal): Promise<MemberStatus> {
  const own = findOwnMember(settings);
  if (own === undefined) return { role: "starting" };
  const { clusterId, nodeId } = own.identity;
  // Send an advertised host as the Host header, because `--host-whitelist` may not list the address that the agent
  // dials.
  const advertised = settings.member.advertiseClientUrls.map(parseDialTarget).find((target) => target?.host);
  const host = advertised === undefined ? "localhost" : formatHostHeader(advertised);
  const queryPeerPort = (): Promise<PortResult<ClusterMembers>> =>
    own.peer.request((url, options) => readMembers(url, clusterId, options), TIMEOUT_MS, signal);
  const [metrics, early] = await Promise.all([
    own.client.request((url, options) => readMetrics(url, host, nodeId, options), TIMEOUT_MS, signal),
    queryPeerPort(),
  ]);
  // A starting etcd delays its metrics until it is ready, and meanwhile lists only its --initial-cluster, without
  // marking learners. If our list is from that phase, read it again.
  const isUnpublished =
    early.type === "answer" &&
    early.value.members.some(({ id, clientUrls }) => id === formatId(nodeId) && clientUrls.length === 0);
  const members = metrics.type === "answer" && isUnpublished ? await queryPeerPort() : early;
  const cluster = members.type === "answer" ? members.value : undefined;
  if (metrics.type === "answer") return { ...metrics.value, cluster };
  if (metrics.type === "failed") {
    // `/members` does not say which member responds, so ignore it if the client port has turned out to belong to
    // another program.
    const isOtherProgram = metrics.error.code === "wrong_address";
    return {
      role: "unknown",
      fault: describeFailure(metrics),
      cluster: isOtherProgram ? undefined : cluster,
    };
  }
  if (metrics.type === "closed") return { role: "starting", cluster };
  // etcd opens its client port at once, but accepts connections there only after it has reached a quorum.
  const isStalled = members.type === "timeout" || (await servesClients(own.client, signal));
  return isStalled || signal.aborted
    ? { role: "unknown", fault: STALLED, cluster }
    : { role: "starting", cluster };
}

/**
 * Returns the member's IDs and ports, or undefined until it has a log. It reads the IDs again only if the data may have
 * been replaced.
 */
function findOwnMember(settings: AgentSettings): OwnMember | undefined {
  const { wal } = getDataPaths(settings.member);
  const folder = statSync(wal, { throwIfNoEntry: false });
  const logVersion = `${folder?.ino} ${folder?.ctimeMs}`;
  const known = ownMembers.get(settings);
  if (known?.logVersion === logVersion) return known;
  if (listSegments(wal).length === 0) return undefined;
  const own = { ...(known ?? openPorts(settings)), logVersion, identity: readMetadata(wal) };
  ownMembers.set(settings, own);
  return own;
}

function openPorts(settings: AgentSettings): Pick<OwnMember, "client" | "peer"> {
  const { listenMetricsUrls, listenClientHttpUrls, listenClientUrls } = settings.member;
  // With --listen-client-http-urls, the client URLs serve only gRPC.
  const httpUrls = listenClientHttpUrls.length > 0 ? listenClientHttpUrls : listenClientUrls;
  return {
    client: openClientPort(settings, [...listenMetricsUrls, ...httpUrls]),
    peer: openPeerPort(settings.member),
  };
}

/** Returns a client for these of the member's URLs, which tries each certificate that the machine has. */
export function openClientPort({ member, credentials }: AgentSettings, urls: readonly ListenUrl[]): OwnPort {
  const clientPairs = [
    { certFile: credentials.cert, keyFile: credentials.key },
    toKeyPair(member.clientTls),
    toKeyPair(member.peerTls),
  ];
  return new OwnPort(urls, member.advertiseClientUrls, clientPairs);
}

/** Returns a client for the member's peer port, which presents the member's own peer certificate. */
export function openPeerPort({ listenPeerUrls, advertisePeerUrls, peerTls }: MemberSettings): OwnPort {
  return new OwnPort(listenPeerUrls, advertisePeerUrls, [toKeyPair(peerTls)]);
}

async function readMetrics(
  url: string,
  host: string,
  id: bigint,
  options: MemberRequestOptions,
): Promise<MemberStatus> {
  // Ask for gzip, because etcd sends an uncompressed page in many small pieces, which cost the agent more than
  // decompressing does.
  const request = {
    method: "GET",
    path: "/metrics",
    headers: { Host: host, "Accept-Encoding": "gzip" },
  } as const;
  const { status, headers, bytes, body } = await requestMember(url, request, options);
  // A node whose start fails answers the requests that it has held in this way.
  if (status === 503) return { role: "starting" };
  const isCompressed = headers["content-encoding"] === "gzip";
  const page = isCompressed ? gunzipSync(bytes, { maxOutputLength: METRICS_BYTES_MAX }).toString() : body;
  const parsed = parseMemberMetrics(page, formatId(id));
  if (parsed !== undefined) return parsed;
  throw new EnvironmentError(
    status === 200 ? "wrong_address" : "peer_answer",
    `${url}/metrics (status ${status}) does not name member ${formatId(id)}`,
  );
}

async function readMembers(url: string, id: bigint, options: MemberRequestOptions): Promise<ClusterMembers> {
  const { clusterId, members } = await getMembers(url, options);
  if (clusterId !== id) throw new EnvironmentError("peer_answer", `${url} belongs to another cluster`);
  return { clusterId: formatId(clusterId), members: members.map(toReportedMember) };
}

async function servesClients(port: OwnPort, signal: AbortSignal): Promise<boolean> {
  const request = { method: "GET", path: "/version" } as const;
  const answer = await port.request(
    (url, options) => requestMember(url, request, options),
    VERSION_TIMEOUT_MS,
    signal,
  );
  return answer.type === "answer";
}

function describeFailure({ error, certFile }: Extract<PortFailure, { type: "failed" }>): Problem {
  if (certFile === undefined)
    return {
      problem: `the agent cannot read its member: ${error.problem}`,
      advice: "check the member's log, and that no other program uses its ports",
    };
  const presented = certFile === "" ? "without a certificate" : `with the certificate ${certFile}`;
  return {
    problem: `the agent cannot read its member ${presented}: ${error.problem}`,
    advice: "set ETCDCTL_CERT and ETCDCTL_KEY to a client certificate from the CA in --trusted-ca-file",
  };
}

function toKeyPair(flags: TlsFlags): KeyPairFiles {
  return { certFile: flags.clientCertFile || flags.certFile, keyFile: flags.clientKeyFile || flags.keyFile };
}
