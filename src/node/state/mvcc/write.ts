/**
 * Applies a PutRequest or a DeleteRangeRequest. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Put, DeleteRange, checkRequestPut).
 */

import { latin1Of } from "#lib/bytes/latin1.ts";
import type { StepMeter } from "#lib/limits/steps.ts";
import {
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  newRangeRequest,
  newResponseHeader,
  type PutRequest,
  type PutResponse,
} from "#wire/proto/gen/rpc.ts";
import { keyRangeOf } from "#wire/proto/key-range.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import { EMPTY_BYTES } from "#wire/proto/wire.ts";
import type { KeyStore } from "./key-store.ts";
import { type OpenRange, openRange } from "./range.ts";

/** @throws RpcError leaseNotFound */
export function checkLease(store: KeyStore, { lease }: PutRequest): void {
  if (lease !== 0n && !store.leases.exists(lease)) throw RPC_ERRORS.leaseNotFound;
}

/** ignore_value and ignore_lease require an existing key. @throws RpcError keyNotFound */
export function checkIgnored(store: KeyStore, request: PutRequest): void {
  if (!request.ignoreValue && !request.ignoreLease) return;
  if (store.index.get(latin1Of(request.key))?.isLive !== true) throw RPC_ERRORS.keyNotFound;
}

/** The request must have passed `checkLease` and `checkIgnored`. */
export function put(store: KeyStore, request: PutRequest): PutResponse {
  const key = latin1Of(request.key);
  let { value, lease } = request;
  let prevKv: PutResponse["prevKv"];
  if (request.prevKv || request.ignoreValue || request.ignoreLease) {
    const before = store.index.get(key);
    const exists = before?.isLive === true;
    if (exists && request.prevKv) prevKv = { encoded: store.stored(before.main, before.sub) };
    // If the key is missing, the same transaction has deleted it. etcd crashes permanently in this case.
    const kept = exists && (request.ignoreValue || request.ignoreLease) ? store.current(before) : undefined;
    if (request.ignoreValue) value = kept?.value ?? EMPTY_BYTES;
    if (request.ignoreLease) lease = kept?.lease ?? 0n;
  }
  store.put(key, request.key, value, lease);
  store.counts.puts += 1;
  store.counts.putBytes += key.length + value.length;
  return { header: newResponseHeader({ revision: store.visible }), prevKv };
}

/** The response to a deletion, which may be incomplete. */
export interface OpenDeletion extends DeleteRangeResponse {
  /** Replaces `prevKvs` if they take more than the current step to read. */
  readonly previous?: OpenRange;
}

export function deleteRange(store: KeyStore, request: DeleteRangeRequest, meter: StepMeter): OpenDeletion {
  const { key, rangeEnd, prevKv } = request;
  store.counts.deletes += 1;
  const previous = prevKv ? openRange(store, newRangeRequest({ key, rangeEnd }), meter) : undefined;
  const found = store.live(keyRangeOf(key, rangeEnd));
  for (const history of found) store.delete(history);
  const header = newResponseHeader({ revision: store.visible });
  return previous?.rest === undefined
    ? { header, deleted: found.length, prevKvs: previous?.kvs ?? [] }
    : { header, deleted: found.length, prevKvs: [], previous };
}
