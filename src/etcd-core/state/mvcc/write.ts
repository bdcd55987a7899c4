/**
 * Applies a PutRequest or a DeleteRangeRequest. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Put, DeleteRange, checkRequestPut).
 */

import { create } from "@bufbuild/protobuf";
import {
  type DeleteRangeResult,
  DeleteRangeResultSchema,
  type PutResult,
} from "#etcd-api/proto/gen/results_pb.ts";
import { type DeleteRangeRequest, type PutRequest, RangeRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { EMPTY_BYTES } from "#lib/bytes/bytes.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { STEP_BYTES, StepMeter } from "#lib/limits/steps.ts";
import type { KeyStore } from "./key-store.ts";
import { type OpenRange, openRange } from "./range.ts";
import { createPutResult } from "./results.ts";

/** @throws RpcError leaseNotFound */
export function checkLease(store: KeyStore, { lease }: PutRequest): void {
  if (lease !== 0n && !store.leases.exists(lease)) throw RPC_ERRORS.leaseNotFound;
}

/** ignore_value and ignore_lease require an existing key. @throws RpcError keyNotFound */
export function checkIgnored(store: KeyStore, request: PutRequest): void {
  if (!request.ignoreValue && !request.ignoreLease) return;
  if (store.index.get(decodeLatin1(request.key))?.isLive !== true) throw RPC_ERRORS.keyNotFound;
}

/** The response to a put or a deletion, which may be incomplete. */
export type OpenWrite<Response> = Response & {
  /** Set instead of the previous values if they cannot all be read in the current step. */
  readonly previous?: OpenRange;
};

/**
 * The most bytes that applying one entry reads for its response. Thousands of entries may be applied before their
 * responses count against any memory limit, so the rest is read when the client has room for it.
 */
const ENTRY_READ_BYTES = 16_384;

/** Returns a meter whose first step has room for only `ENTRY_READ_BYTES`. */
export function createEntryMeter(): StepMeter {
  const meter = new StepMeter();
  meter.add(STEP_BYTES - ENTRY_READ_BYTES);
  return meter;
}

/**
 * Applies a put, which must have passed `checkLease` and `checkIgnored`.
 * @param meter Undefined if no client is waiting for the response.
 */
export function applyPut(
  store: KeyStore,
  request: PutRequest,
  meter: StepMeter | undefined,
): OpenWrite<PutResult> {
  const key = decodeLatin1(request.key);
  let { value, lease } = request;
  const previous =
    request.prevKv && meter !== undefined
      ? openRange(store, create(RangeRequestSchema, { key: request.key }), meter)
      : undefined;
  if (request.ignoreValue || request.ignoreLease) {
    const before = store.index.get(key);
    // If the key is missing, the same transaction has deleted it. etcd crashes permanently in this case.
    const kept = before?.isLive === true ? store.readCurrent(before) : undefined;
    if (request.ignoreValue) value = kept?.value ?? EMPTY_BYTES;
    if (request.ignoreLease) lease = kept?.lease ?? 0n;
  }
  store.put(key, request.key, value, lease);
  store.counts.puts += 1;
  store.counts.putBytes += key.length + value.length;
  return previous?.rest === undefined
    ? createPutResult(store.visibleRevision, previous?.kvs[0])
    : { ...createPutResult(store.visibleRevision), previous };
}

/** Deletes the keys of a range. @param meter Undefined if no client is waiting for the response. */
export function applyDeleteRange(
  store: KeyStore,
  request: DeleteRangeRequest,
  meter: StepMeter | undefined,
): OpenWrite<DeleteRangeResult> {
  const { key, rangeEnd, prevKv } = request;
  store.counts.deletes += 1;
  const previous =
    prevKv && meter !== undefined
      ? openRange(store, create(RangeRequestSchema, { key, rangeEnd }), meter)
      : undefined;
  const found = store.listLive(decodeKeyRange(key, rangeEnd));
  for (const history of found) store.delete(history);
  const header = { revision: BigInt(store.visibleRevision) };
  const deleted = BigInt(found.length);
  return previous?.rest === undefined
    ? create(DeleteRangeResultSchema, { header, deleted, prevKvs: previous?.kvs ?? [] })
    : { ...create(DeleteRangeResultSchema, { header, deleted }), previous };
}
