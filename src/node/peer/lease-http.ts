/**
 * Forwards lease requests to the leader, which alone tracks expiry times. Source: etcd `server/lease/leasehttp/http.go`
 * (RenewHTTP, TimeToLiveHTTP).
 */

import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { LeaseInternalRequestSchema, LeaseInternalResponseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { LeaseKeepAliveRequestSchema, LeaseKeepAliveResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { type MemberRequestOptions, requestMember } from "#net/client/http-client.ts";
import type { LeaseRejection, LeaseRenewal, LeaseState } from "./interfaces.ts";

export const LEASES_PATH = "/leases";
export const LEASES_INTERNAL_PATH = "/leases/internal";
export const PROTOBUF = "application/protobuf";

/** A response can list all keys of a lease. */
const RESPONSE_BYTES_MAX = 64 * 1024 * 1024;

/** The status and text of each rejection. Any other error status is treated like a missing response. */
export const LEASE_REJECTIONS: Readonly<Record<LeaseRejection, readonly [status: number, text: string]>> = {
  notFound: [404, "lease not found"],
  notPrimary: [400, "not a primary lessor"],
  behind: [408, "waiting for node to catch up its applied index has timed out"],
};

/** The outcome is unknown, and the request may be retried. */
export type ForwardingFailure = { readonly type: "failed" };

/** Asks the leader to renew a lease (`POST /leases`). The promise never rejects. */
export function renewLease(
  peerUrl: string,
  id: bigint,
  options: MemberRequestOptions,
): Promise<LeaseRenewal | ForwardingFailure> {
  return postToLeader<LeaseRenewal>(
    peerUrl,
    LEASES_PATH,
    encodeMessage(LeaseKeepAliveRequestSchema, { ID: id }),
    options,
    (response) => {
      const { ID, TTL } = decodeMessage(LeaseKeepAliveResponseSchema, response);
      return ID === id ? { type: "renewed", ttl: toNumber(TTL) } : { type: "failed" };
    },
  );
}

/** Asks the leader for a lease's remaining time (`POST /leases/internal`). The promise never rejects. */
export function fetchLeaseState(
  peerUrl: string,
  id: bigint,
  withKeys: boolean,
  options: MemberRequestOptions,
): Promise<LeaseState | ForwardingFailure> {
  const request = encodeMessage(LeaseInternalRequestSchema, {
    LeaseTimeToLiveRequest: { ID: id, keys: withKeys },
  });
  return postToLeader<LeaseState>(peerUrl, LEASES_INTERNAL_PATH, request, options, (response) => {
    const { LeaseTimeToLiveResponse: times } = decodeMessage(LeaseInternalResponseSchema, response);
    if (times?.ID !== id) return { type: "failed" };
    return {
      type: "found",
      ttl: toNumber(times.TTL),
      grantedTtl: toNumber(times.grantedTTL),
      keys: times.keys,
    };
  });
}

async function postToLeader<T>(
  peerUrl: string,
  path: string,
  body: Uint8Array,
  options: MemberRequestOptions,
  decode: (response: Uint8Array) => T | ForwardingFailure,
): Promise<T | ForwardingFailure | { readonly type: LeaseRejection }> {
  try {
    const headers = { "Content-Type": PROTOBUF };
    const { status, bytes } = await requestMember(
      peerUrl,
      { method: "POST", path, headers, body, responseBytesMax: RESPONSE_BYTES_MAX },
      options,
    );
    if (status === 200) return decode(bytes);
    const rejections = Object.entries(LEASE_REJECTIONS) as [LeaseRejection, readonly [number, string]][];
    const rejection = rejections.find(([, [code]]) => code === status);
    return { type: rejection?.[0] ?? "failed" };
  } catch {
    return { type: "failed" };
  }
}
