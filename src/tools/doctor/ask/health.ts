/** Collects the status, members and metrics of a running cluster through its client URLs. */

import { setTimeout as pause } from "node:timers/promises";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { JOIN_RECORD_KEY, type JoinRecord, parseJoinRecord } from "#node/replace/join-record.ts";
import { identifyServer, type OtherServer } from "#tools/identify-server.ts";
import { GrpcClient } from "#wire/client/grpc-client.ts";
import type { ClientMethod } from "#wire/client/grpc-client-stream.ts";
import { requestMember } from "#wire/client/http-client.ts";
import { type ProbeResult, probeConnection } from "#wire/client/probe-connection.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { RpcError } from "#wire/proto/rpc-error.ts";
import { decoded } from "#wire/proto/wire.ts";
import { hostOf } from "../hosts.ts";
import type { ClockSample } from "../judge/clocks.ts";

export interface EndpointFacts {
  readonly url: string;
  readonly connection: ProbeResult;
  readonly status: rpc.StatusResponse | undefined;
  /** The error text if there is no status. */
  readonly reason: string;
  /** Set if the server turned out not to be a member. */
  readonly other?: OtherServer | undefined;
  /** The applied index from a second request, which is made only if the member seemed to lag. */
  readonly laterIndex: number | undefined;
  /** The values from `/metrics` by name. Empty if the endpoint does not serve them. */
  readonly metrics: ReadonlyMap<string, number>;
  /** Undefined if the endpoint sent no `Date` header. */
  readonly clock: Omit<ClockSample, "label"> | undefined;
}

export interface HealthFacts {
  readonly endpoints: readonly EndpointFacts[];
  /** Empty if no endpoint listed the members. */
  readonly members: readonly rpc.Member[];
  /** The peer URLs that refuse connections, although their member answers clients on the same host. */
  readonly closedPeerUrls?: readonly string[];
  /** Undefined if no machine is joining. Authentication makes the record unreadable. */
  readonly joinRecord?: JoinRecord | "unreadable" | undefined;
}

/** A member that seems to lag gets this long to catch up. */
const LATER_MS = 1000;
/** A firewall often hides peer ports from clients, so silence after this time is not reported. */
const PEER_PORT_MS = 500;
const ANSWER_BYTES_MAX = 16 * 1024 * 1024;

/** Queries the given endpoints, and then the members that they do not cover. */
export async function askHealth(
  urls: readonly string[],
  tls: ClientTls,
  timeoutMs: number,
): Promise<HealthFacts> {
  const given = await Promise.all(urls.map(async (url) => askEndpoint(url, tls, timeoutMs)));
  const members = await listMembers(given, tls, timeoutMs);
  const known = new Set(given.map(({ status }) => status?.header?.memberId));
  const others = members
    .filter(({ id, clientUrls }) => !known.has(id) && clientUrls.every((url) => !urls.includes(url)))
    .flatMap(({ clientUrls }) => clientUrls.slice(0, 1));
  const endpoints = [
    ...given,
    ...(await Promise.all(others.map(async (url) => askEndpoint(url, tls, timeoutMs)))),
  ];
  const peerUrls = (members.length > 1 ? members : []).flatMap((member) =>
    member.peerUrls.filter((peerUrl) =>
      endpoints.some(
        ({ url, status }) => status?.header?.memberId === member.id && hostOf(url) === hostOf(peerUrl),
      ),
    ),
  );
  // A plain connection is enough, and needs no peer certificate.
  const connections = await Promise.all(
    peerUrls.map((url) => probeConnection(url.replace(/^https/, "http"), tls, PEER_PORT_MS, false)),
  );
  return {
    members,
    joinRecord: await readJoinRecord(endpoints, tls, timeoutMs),
    closedPeerUrls: peerUrls.filter((_url, at) => connections[at]?.type === "refused"),
    endpoints: await recheckLagging(endpoints, tls, timeoutMs),
  };
}

async function askEndpoint(url: string, tls: ClientTls, timeoutMs: number): Promise<EndpointFacts> {
  const connection = await probeConnection(url, tls, timeoutMs);
  const facts = { url, connection, reason: "", laterIndex: undefined, ...NO_METRICS };
  if (connection.type !== "connected") return { ...facts, status: undefined };
  try {
    const status = await statusOf(url, tls, timeoutMs);
    return { ...facts, status, ...(await metricsOf(url, tls, timeoutMs)) };
  } catch (failure) {
    if (!(failure instanceof RpcError)) throw failure;
    return {
      ...facts,
      status: undefined,
      reason: failure.message,
      other: await identifyServer(url, tls, timeoutMs),
    };
  }
}

async function statusOf(url: string, tls: ClientTls, timeoutMs: number): Promise<rpc.StatusResponse> {
  return call(url, tls, timeoutMs, rpc.Maintenance.Status, {});
}

/** Returns the local member list of the first endpoint that responds. A linearizable read would need a leader. */
async function listMembers(
  endpoints: readonly EndpointFacts[],
  tls: ClientTls,
  timeoutMs: number,
): Promise<readonly rpc.Member[]> {
  for (const { url } of endpoints.filter(({ status }) => status !== undefined)) {
    try {
      const { members } = await call(url, tls, timeoutMs, rpc.Cluster.MemberList, { linearizable: false });
      // `etcd grpc-proxy` lists itself instead of the members, without an ID.
      if (members.some(({ id }) => id !== 0n)) return members;
    } catch (failure) {
      if (!(failure instanceof RpcError)) throw failure;
    }
  }
  return [];
}

async function readJoinRecord(
  endpoints: readonly EndpointFacts[],
  tls: ClientTls,
  timeoutMs: number,
): Promise<HealthFacts["joinRecord"]> {
  const voter = endpoints.find(({ status }) => status?.isLearner === false);
  if (voter === undefined) return "unreadable";
  try {
    const request = rpc.newRangeRequest({ key: utf8Encode(JOIN_RECORD_KEY), serializable: true });
    const pair = decoded((await call(voter.url, tls, timeoutMs, rpc.KV.Range, request)).kvs[0]);
    return pair && parseJoinRecord(utf8Decode(pair.value));
  } catch (failure) {
    if (failure instanceof RpcError) return "unreadable";
    throw failure;
  }
}

async function call<Q, R>(
  url: string,
  tls: ClientTls,
  timeoutMs: number,
  method: ClientMethod<Q, R>,
  request: Q,
): Promise<R> {
  const client = new GrpcClient({
    endpoints: [url],
    tls,
    isSecure: false,
    attemptsMax: 1,
    receiveBytesMax: ANSWER_BYTES_MAX,
    ignoresHttpProxy: true,
  });
  try {
    return await client.call(method, request, { timeoutMs });
  } finally {
    client.close();
  }
}

type Metrics = Pick<EndpointFacts, "metrics" | "clock">;

const NO_METRICS: Metrics = { metrics: new Map(), clock: undefined };

async function metricsOf(url: string, tls: ClientTls, timeoutMs: number): Promise<Metrics> {
  try {
    const options = { tls: () => tls.options(), timeoutMs };
    const question = { method: "GET", path: "/metrics", responseBytesMax: ANSWER_BYTES_MAX } as const;
    const startedAt = Date.now();
    const { body, headers } = await requestMember(url, question, options);
    const metrics = new Map(
      [...body.matchAll(/^([a-z_]+) (\S+)$/gm)].map(([, name = "", value]) => [name, Number(value)]),
    );
    return { metrics, clock: readClock(headers["date"] ?? "", startedAt, Date.now()) };
  } catch (failure) {
    if (failure instanceof EnvironmentError) return NO_METRICS;
    throw failure;
  }
}

/** @param date A `Date` header, which has whole seconds. @param from,to The local times of request and response. */
function readClock(date: string, from: number, to: number): EndpointFacts["clock"] {
  const second = Date.parse(date);
  if (Number.isNaN(second)) return undefined;
  return { aheadMs: second + 500 - (from + to) / 2, uncertainMs: 500 + (to - from) / 2 };
}

/** Queries lagging members again. In a busy cluster, a member can seem to lag only because it was queried earlier. */
async function recheckLagging(
  endpoints: readonly EndpointFacts[],
  tls: ClientTls,
  timeoutMs: number,
): Promise<readonly EndpointFacts[]> {
  const newest = Math.max(...endpoints.map(({ status }) => status?.raftIndex ?? 0));
  const isBehind = ({ status }: EndpointFacts): boolean =>
    status !== undefined && (status.raftIndex < newest || status.raftAppliedIndex < newest);
  if (!endpoints.some(isBehind)) return endpoints;
  await pause(LATER_MS);
  return Promise.all(
    endpoints.map(async (endpoint) => {
      if (!isBehind(endpoint)) return endpoint;
      try {
        const { raftAppliedIndex: laterIndex } = await statusOf(endpoint.url, tls, timeoutMs);
        return { ...endpoint, laterIndex };
      } catch (failure) {
        if (failure instanceof RpcError) return endpoint;
        throw failure;
      }
    }),
  );
}
