/** Routes the requests on peer listeners, including Raft's (etcd `api/etcdhttp/peer.go`). */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { NODE_HEADER } from "#etcd-api/peers/peer-requests.ts";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { ETCD_VERSION, isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { LeaseInternalRequestSchema, LeaseInternalResponseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { getStorageVersion } from "#etcd-core/cluster/presented-version.ts";
import { RefusedError } from "#lib/errors.ts";
import { failRequest } from "#net/server/fail-request.ts";
import { PROMOTE_REJECTIONS } from "./cluster-http.ts";
import { HASH_KV_PATH, handleHashKv } from "./hash-http.ts";
import {
  allowMethod,
  getRequestPath,
  JSON_TYPE,
  sendBody,
  sendError,
  sendNotFound,
  TEXT,
} from "./http-responses.ts";
import type { LeaseKeeper, LeaseRejection, PeerHandlerOptions } from "./interfaces.ts";
import { LEASE_REJECTIONS, LEASES_INTERNAL_PATH, LEASES_PATH, PROTOBUF } from "./lease-http.ts";
import { BodyError, type BodyLimits, ByteBudget, readRequest } from "./request-body.ts";
import { STATUS_PATH } from "./status-http.ts";

const PROMOTE = "/members/promote/";
const ID_MAX = 2n ** 64n - 1n;

/** The longest pause in a request body, and the memory for all bodies together. */
const SILENCE_MS = 5_000;
const BODIES_BYTES_MAX = 4 * 1024 * 1024;

export function createPeerHandler(options: PeerHandlerOptions): RequestListener {
  const limits: BodyLimits = { silenceMs: SILENCE_MS, budget: new ByteBudget(BODIES_BYTES_MAX) };
  return (request, response) => {
    request.on("error", () => response.destroy());
    response.on("error", () => response.destroy());
    route(options, request, response, limits).catch((error: unknown) =>
      failRequest(options.logger, response, error),
    );
  };
}

async function route(
  options: PeerHandlerOptions,
  request: IncomingMessage,
  response: ServerResponse,
  limits: BodyLimits,
): Promise<void> {
  if (options.transport.handle(request, response)) return;
  const path = getRequestPath(request);
  if (path.startsWith(PROMOTE)) {
    await promote(options, path.slice(PROMOTE.length), request, response);
    return;
  }
  switch (path) {
    case "/members":
      if (!allowMethod(request, response, "GET")) return;
      sendBody(response, JSON_TYPE, `${renderMembers(options.members())}\n`, clusterHeader(options));
      return;
    case "/version": {
      if (!allowMethod(request, response, "GET")) return;
      const etcdcluster = options.clusterVersion() ?? "not_decided";
      const etcdserver = options.serverVersion?.() ?? ETCD_VERSION;
      const storage = isVersionAtLeast(etcdserver, "3.6") ? getStorageVersion(etcdcluster) : undefined;
      response.setHeader(NODE_HEADER, "true");
      sendBody(response, JSON_TYPE, JSON.stringify({ etcdserver, etcdcluster, storage }));
      return;
    }
    case "/downgrade/enabled":
      if (!allowMethod(request, response, "GET")) return;
      sendBody(response, TEXT, String(options.isDowngrading()), clusterHeader(options));
      return;
    case STATUS_PATH:
      if (options.report === undefined) sendNotFound(response);
      else if (allowMethod(request, response, "GET"))
        sendBody(response, JSON_TYPE, JSON.stringify(options.report()));
      return;
    case LEASES_PATH:
    case LEASES_INTERNAL_PATH:
      await handleLeaseRequest(options.leases, path, request, response, limits);
      return;
    case HASH_KV_PATH:
      await handleHashKv(options.hashKv, options.clusterId, request, response, limits);
      return;
    default:
      sendNotFound(response);
  }
}

async function promote(
  options: PeerHandlerOptions,
  text: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  if (!allowMethod(request, response, "POST")) return;
  const headers = clusterHeader(options);
  const id = /^\d{1,20}$/.test(text) ? BigInt(text) : ID_MAX + 1n;
  if (id > ID_MAX) {
    sendError(response, 404, `member ${text} not found in cluster`, { headers });
    return;
  }
  const result = await options.promote(id);
  if (result.type === "promoted") {
    sendBody(response, JSON_TYPE, `${renderMembers(result.members)}\n`, headers);
    return;
  }
  const reason = result.type === "failed" ? result.message : result.type;
  options.logger.warn({ "member-id": formatId(id), error: reason }, "failed to promote a member");
  if (result.type === "failed") {
    sendBody(response, JSON_TYPE, '{"message":"Internal Server Error"}', headers, 500);
    return;
  }
  const [status, message] = PROMOTE_REJECTIONS[result.type];
  sendError(response, status, message, { headers });
}

const clusterHeader = ({ clusterId }: PeerHandlerOptions): { readonly "X-Etcd-Cluster-Id": string } => ({
  "X-Etcd-Cluster-Id": formatId(clusterId),
});

/** A request contains only a lease ID and a flag. */
const REQUEST_BYTES_MAX = 4_096;

/**
 * Serves a renewal (`/leases`) or a time-to-live request (`/leases/internal`) that a follower has forwarded. Source:
 * etcd `server/lease/leasehttp/http.go` (ServeHTTP).
 */
async function handleLeaseRequest(
  leases: LeaseKeeper,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
  limits: BodyLimits,
): Promise<void> {
  if (!allowMethod(request, response, "POST")) return;
  try {
    const body = await readRequest(request, { bytesMax: REQUEST_BYTES_MAX, ...limits });
    const result = await (path === LEASES_PATH ? renew(leases, body) : getTimeToLive(leases, body));
    if (result instanceof Uint8Array) sendBody(response, PROTOBUF, result);
    else sendError(response, ...LEASE_REJECTIONS[result]);
  } catch (error) {
    if (error instanceof BodyError) sendError(response, 400, "error reading body", { close: true });
    else if (error instanceof RefusedError) sendError(response, 400, "error unmarshalling request");
    else throw error;
  }
}

async function renew(leases: LeaseKeeper, body: Uint8Array): Promise<Uint8Array | LeaseRejection> {
  const { ID } = decodeMessage(LeaseKeepAliveRequestSchema, body);
  const renewal = await leases.renew(ID);
  if (renewal.type !== "renewed") return renewal.type;
  return encodeMessage(LeaseKeepAliveResponseSchema, { ID, TTL: BigInt(renewal.ttl) });
}

async function getTimeToLive(leases: LeaseKeeper, body: Uint8Array): Promise<Uint8Array | LeaseRejection> {
  const { ID = 0n, keys = false } =
    decodeMessage(LeaseInternalRequestSchema, body).LeaseTimeToLiveRequest ?? {};
  const state = await leases.timeToLive(ID, keys);
  if (state.type !== "found") return state.type;
  const { ttl, grantedTtl } = state;
  const times = { header: {}, ID, TTL: BigInt(ttl), grantedTTL: BigInt(grantedTtl), keys: [...state.keys] };
  return encodeMessage(LeaseInternalResponseSchema, { LeaseTimeToLiveResponse: times });
}
