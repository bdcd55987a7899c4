/**
 * The leader's handler for lease requests from followers. Source: etcd `server/lease/leasehttp/http.go` (ServeHTTP).
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { RefusedError } from "#lib/errors.ts";
import { decodeLeaseInternalRequest, encodeLeaseInternalResponse } from "#wire/proto/gen/lease.ts";
import {
  decodeLeaseKeepAliveRequest,
  encodeLeaseKeepAliveResponse,
  newLeaseKeepAliveResponse,
  newLeaseTimeToLiveResponse,
  RESPONSE_HEADER,
} from "#wire/proto/gen/rpc.ts";
import { allowMethod, sendBody, sendError } from "./http-responses.ts";
import type { LeaseKeeper, LeaseRejection } from "./interfaces.ts";
import { LEASE_REJECTIONS, LEASES_PATH, PROTOBUF } from "./lease-http.ts";
import { BodyError, type BodyLimits, readRequest } from "./request-body.ts";

/** A request contains only a lease ID and a flag. */
const REQUEST_BYTES_MAX = 4_096;

/** Serves a forwarded renewal (`/leases`) or time-to-live request (`/leases/internal`). */
export async function handleLeaseRequest(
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
  const { id } = decodeLeaseKeepAliveRequest(body);
  const renewal = await leases.renew(id);
  if (renewal.type !== "renewed") return renewal.type;
  return encodeLeaseKeepAliveResponse(newLeaseKeepAliveResponse({ id, ttl: renewal.ttl }));
}

async function getTimeToLive(leases: LeaseKeeper, body: Uint8Array): Promise<Uint8Array | LeaseRejection> {
  const { leaseTimeToLiveRequest: { id, keys } = { id: 0n, keys: false } } = decodeLeaseInternalRequest(body);
  const state = await leases.timeToLive(id, keys);
  if (state.type !== "found") return state.type;
  const { ttl, grantedTtl } = state;
  const times = { header: RESPONSE_HEADER, id, ttl, grantedTtl, keys: state.keys };
  return encodeLeaseInternalResponse({ leaseTimeToLiveResponse: newLeaseTimeToLiveResponse(times) });
}
