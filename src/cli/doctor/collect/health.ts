/** Collects the status, members and metrics of a running cluster through its client URLs. */

import { setTimeout as pause } from "node:timers/promises";
import { identifyServer, type OtherServer } from "#cli/support/identify-server.ts";
import type { ServerProbe } from "#cli/support/server-probe.ts";
import type { ClockFacts } from "#discovery-api/health/facts.ts";
import { JOIN_RECORD_KEY, type JoinRecord, parseJoinRecord } from "#discovery-api/health/join-record.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { type ProbeResult, probeConnection } from "#net/client/probe-connection.ts";
import { hasTokenName } from "../assess/token-names.ts";
import { getUrlHost } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";

export interface EndpointFacts {
  readonly url: string;
  readonly connection: ProbeResult;
  readonly status: rpc.StatusResponse | undefined;
  /** The error text if there is no status. */
  readonly reason: string;
  /** Set if the server turned out not to be a member. */
  readonly other?: OtherServer | undefined;
  /** Whether the status request has timed out. */
  readonly isLate?: boolean;
  /** Whether it has answered a linearizable read, even with a permission error. */
  readonly serves: boolean;
  /** Whether it does not serve, but has applied more entries since its status. */
  readonly isAdvancing?: boolean;
  /** The values from `/metrics` by name. Empty if the endpoint does not serve them. */
  readonly metrics: ReadonlyMap<string, number>;
  /** Undefined if the endpoint sent no `Date` header. */
  readonly clock: ClockFacts | undefined;
}

export interface HealthFacts {
  readonly endpoints: readonly EndpointFacts[];
  /** Empty if no endpoint listed the members. */
  readonly members: readonly rpc.Member[];
  /** The peer URLs that refuse connections, although their member answers clients on the same host. */
  readonly closedPeerUrls?: readonly string[];
  /** The peer URLs whose hosts a discovery service has generated, and which do not resolve. */
  readonly lostPeerUrls?: readonly string[];
  /**
   * Undefined if no machine is joining. It is `unreadable` if the read fails, for example because authentication is
   * enabled.
   */
  readonly joinRecord?: JoinRecord | "unreadable" | undefined;
}

/** A member that does not serve gets this long to show that it is catching up. */
const CATCH_UP_MS = 1000;
/**
 * The timeout for connecting to a peer port. A timeout is not reported, because a firewall often hides peer ports from
 * clients.
 */
const PEER_PORT_MS = 500;

/**
 * Queries the given endpoints, and then the members that they do not cover.
 * @param takenUrls The peer URLs at which another cluster answers. Those members are not asked.
 */
export async function queryHealth(
  urls: readonly string[],
  probe: ServerProbe,
  takenUrls: readonly string[] = [],
): Promise<HealthFacts> {
  const queryAll = (all: readonly string[]) => Promise.all(all.map((url) => queryEndpoint(url, probe)));
  const given = await queryAll(urls);
  const members = await listMembers(given, probe);
  const known = new Set(given.map(({ status }) => status?.header?.memberId));
  const others = members
    .filter(({ ID, clientURLs }) => !known.has(ID) && clientURLs.every((url) => !urls.includes(url)))
    .filter(({ peerURLs }) => !peerURLs.some((url) => takenUrls.includes(url)))
    .flatMap(({ clientURLs }) => clientURLs.slice(0, 1));
  const endpoints = [...given, ...(await queryAll(others))];
  const peerUrls = (members.length > 1 ? members : []).flatMap((member) =>
    member.peerURLs.filter((peerUrl) =>
      endpoints.some(
        ({ url, status }) =>
          status?.header?.memberId === member.ID && getUrlHost(url) === getUrlHost(peerUrl),
      ),
    ),
  );
  // A plain connection is enough, and needs no peer certificate.
  const connections = await Promise.all(
    peerUrls.map((url) => probeConnection(url.replace(/^https/, "http"), probe.tls, PEER_PORT_MS, false)),
  );
  const named = (members.length > 1 ? members : []).flatMap((member) => member.peerURLs).filter(hasTokenName);
  const addresses = await Promise.all(named.map((url) => resolveHost(getUrlHost(url))));
  return {
    members,
    lostPeerUrls: named.filter((_url, at) => addresses[at]?.length === 0),
    joinRecord: await readJoinRecord(endpoints, probe),
    closedPeerUrls: peerUrls.filter((_url, at) => connections[at]?.type === "refused"),
    endpoints: await Promise.all(endpoints.map((endpoint) => watchProgress(endpoint, probe))),
  };
}

async function queryEndpoint(url: string, probe: ServerProbe): Promise<EndpointFacts> {
  const connection = await probe.connect(url);
  const facts = {
    url,
    connection,
    status: undefined,
    reason: "",
    serves: false,
    metrics: new Map(),
    clock: undefined,
  };
  if (connection.type !== "connected") return facts;
  const status = await probe.call(url, rpc.Maintenance.method.status, {});
  if (status instanceof RpcError) {
    const isLate = status.code === Code.deadlineExceeded;
    return { ...facts, reason: status.message, isLate, other: await identifyServer(url, probe) };
  }
  const startedAt = Date.now();
  const response = await probe.get(url, "/metrics");
  const clock = readClock(response?.headers["date"] ?? "", startedAt, Date.now());
  const samples = [...(response?.body ?? "").matchAll(/^([a-z_]+) (\S+)$/gm)];
  return {
    ...facts,
    status,
    clock,
    serves: status.leader !== 0n && !status.isLearner && (await tryRead(url, probe)),
    metrics: new Map(samples.map(([, name = "", value]) => [name, Number(value)])),
  };
}

/** Tries a linearizable read. etcd checks the permissions only after a majority has confirmed the read. */
async function tryRead(url: string, probe: ServerProbe): Promise<boolean> {
  const range = await probe.call(url, rpc.KV.method.range, { key: Uint8Array.of(0) });
  if (!(range instanceof RpcError)) return true;
  return range.code === Code.permissionDenied || range.message === RPC_ERRORS.userEmpty.message;
}

/** Returns the local member list of the first endpoint that responds. A linearizable read would need a leader. */
async function listMembers(
  endpoints: readonly EndpointFacts[],
  probe: ServerProbe,
): Promise<readonly rpc.Member[]> {
  for (const { url } of endpoints.filter(({ status }) => status !== undefined)) {
    const list = await probe.call(url, rpc.Cluster.method.memberList, { linearizable: false });
    // `etcd grpc-proxy` lists itself instead of the members, without an ID.
    if (!(list instanceof RpcError) && list.members.some(({ ID }) => ID !== 0n)) return list.members;
  }
  return [];
}

async function readJoinRecord(
  endpoints: readonly EndpointFacts[],
  probe: ServerProbe,
): Promise<HealthFacts["joinRecord"]> {
  const voter = endpoints.find(({ status }) => status?.isLearner === false);
  const request = { key: utf8Encode(JOIN_RECORD_KEY), serializable: true };
  const range = voter && (await probe.call(voter.url, rpc.KV.method.range, request));
  if (range === undefined || range instanceof RpcError) return "unreadable";
  const pair = range.kvs[0];
  return pair && parseJoinRecord(utf8Decode(pair.value));
}

/**
 * Estimates how far the endpoint's clock is ahead of this machine's.
 * @param date A `Date` header, which has whole seconds.
 * @param from,to The local times of request and response.
 */
function readClock(date: string, from: number, to: number): EndpointFacts["clock"] {
  const second = Date.parse(date);
  if (Number.isNaN(second)) return undefined;
  return { aheadMs: second + 500 - (from + to) / 2, uncertainMs: 500 + (to - from) / 2 };
}

/** Queries a member again if it has a leader but does not serve, because it may only be catching up. */
async function watchProgress(endpoint: EndpointFacts, probe: ServerProbe): Promise<EndpointFacts> {
  const { url, status, serves } = endpoint;
  if (serves || status === undefined || status.leader === 0n || status.isLearner) return endpoint;
  await pause(CATCH_UP_MS);
  const later = await probe.call(url, rpc.Maintenance.method.status, {});
  if (later instanceof RpcError) return endpoint;
  return { ...endpoint, isAdvancing: later.raftAppliedIndex > status.raftAppliedIndex };
}
