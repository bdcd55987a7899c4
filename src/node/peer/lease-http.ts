/**
 * What a member asks the leader of a lease, which alone knows when it ends. Source: etcd
 * `server/lease/leasehttp/http.go` (RenewHTTP, TimeToLiveHTTP).
 */
import { RefusedError } from "../../lib/errors.ts";
import { type MemberRequestOptions, requestMember } from "../../wire/net/http-client.ts";
import { decodeLeaseInternalResponse, encodeLeaseInternalRequest } from "../../wire/proto/gen/lease.ts";
import { decodeLeaseKeepAliveResponse, encodeLeaseKeepAliveRequest } from "../../wire/proto/gen/rpc.ts";
import type { LeaseRefusal, LeaseRenewal, LeaseState } from "./ports.ts";

export const LEASES_PATH = "/leases";
export const LEASES_INTERNAL_PATH = "/leases/internal";
export const PROTOBUF = "application/protobuf";

/** The keys of one lease: what one message of the v3 API may hold, in any number of keys. */
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;

/** How a member refuses, by status; another one says as little as no answer. */
export const LEASE_REFUSALS: Readonly<Record<LeaseRefusal, readonly [status: number, text: string]>> = {
  notFound: [404, "lease not found"],
  notPrimary: [400, "not a primary lessor"],
  behind: [408, "waiting for node to catch up its applied index has timed out"],
};

/** `failed`: nothing is known; another member may be asked, or the same one later. */
type Failed = { readonly type: "failed" };

/** `POST /leases`. Never rejects. */
export async function renewLease(
  peerUrl: string,
  id: bigint,
  options: MemberRequestOptions,
): Promise<LeaseRenewal | Failed> {
  const answer = await askLeader(peerUrl, LEASES_PATH, encodeLeaseKeepAliveRequest({ id }), options);
  if (!(answer instanceof Uint8Array)) return answer;
  return read(() => {
    const { id: of, ttl } = decodeLeaseKeepAliveResponse(answer);
    return of === id ? { type: "renewed", ttl } : { type: "failed" };
  });
}

/** `POST /leases/internal`. Never rejects. */
export async function leaseState(
  peerUrl: string,
  id: bigint,
  withKeys: boolean,
  options: MemberRequestOptions,
): Promise<LeaseState | Failed> {
  const request = encodeLeaseInternalRequest({ leaseTimeToLiveRequest: { id, keys: withKeys } });
  const answer = await askLeader(peerUrl, LEASES_INTERNAL_PATH, request, options);
  if (!(answer instanceof Uint8Array)) return answer;
  return read(() => {
    const { leaseTimeToLiveResponse: times } = decodeLeaseInternalResponse(answer);
    if (times?.id !== id) return { type: "failed" };
    return { type: "found", ttl: times.ttl, grantedTtl: times.grantedTtl, keys: times.keys };
  });
}

async function askLeader(
  peerUrl: string,
  path: string,
  body: Uint8Array,
  options: MemberRequestOptions,
): Promise<Uint8Array | Failed | { readonly type: LeaseRefusal }> {
  try {
    const headers = { "Content-Type": PROTOBUF };
    const { status, bytes } = await requestMember(
      peerUrl,
      { method: "POST", path, headers, body, responseBytesMax: ANSWER_BYTES_MAX },
      options,
    );
    if (status === 200) return bytes;
    const refusals = Object.entries(LEASE_REFUSALS) as [LeaseRefusal, readonly [number, string]][];
    const refusal = refusals.find(([, [of]]) => of === status);
    return { type: refusal?.[0] ?? "failed" };
  } catch {
    return { type: "failed" };
  }
}

function read<T>(decode: () => T): T | Failed {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    return { type: "failed" };
  }
}
