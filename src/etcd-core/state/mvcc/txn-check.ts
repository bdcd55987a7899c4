/**
 * Stateless validation of requests, which keeps invalid ones out of the log. Pure.
 * Source: etcd `server/etcdserver/api/v3rpc/key.go` (checkTxnRequest, checkIntervals), `apply.go`.
 */

import {
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortOrder,
  type RequestOp,
  type TxnRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { fnvStep } from "#lib/bytes/fnv.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { IntervalTree } from "./interval-tree.ts";
import { checkSort } from "./range.ts";

/** Whether to reject an unknown sort order, as etcd does since 3.6. */
type IsStrict = (() => boolean) | undefined;

/** Whether all operations are ranges. A nested transaction counts as a write. */
export function isReadOnlyTxn({ success, failure }: TxnRequest): boolean {
  const isRange = (op: RequestOp): boolean => op.request.case === "requestRange";
  return success.every(isRange) && failure.every(isRange);
}

/**
 * Validates each operation, then checks that no path puts a key twice or both deletes and puts it.
 * @param maxOps The limit on conditions and on each branch's operations. A nested transaction gets the remainder.
 * @throws RpcError tooManyOps, emptyKey, valueProvided, leaseProvided, keyNotFound (an empty operation),
 *   invalidSortOption, duplicateKey
 */
export function checkTxn(request: TxnRequest, maxOps: number, isStrict?: IsStrict): void {
  checkOps(request, maxOps, isStrict);
  for (const ops of [request.success, request.failure]) {
    if (mayConflict(ops)) collectWrites(ops);
    checkIgnoreFlags(ops, undefined);
  }
}

/** @throws RpcError emptyKey, invalidSortOption */
export function checkRangeRequest(request: RangeRequest, isStrict?: IsStrict): void {
  checkKey(request.key);
  checkSort(request);
  const isKnown =
    request.sortOrder >= RangeRequest_SortOrder.NONE && request.sortOrder <= RangeRequest_SortOrder.DESCEND;
  if (!isKnown && isStrict?.() === true) throw RPC_ERRORS.invalidSortOption;
}

/** @throws RpcError emptyKey, valueProvided, leaseProvided */
export function checkPutRequest(request: PutRequest): void {
  checkKey(request.key);
  if (request.ignoreValue && request.value.length > 0) throw RPC_ERRORS.valueProvided;
  if (request.ignoreLease && request.lease !== 0n) throw RPC_ERRORS.leaseProvided;
}

/** @throws RpcError emptyKey */
export function checkDeleteRequest(request: DeleteRangeRequest): void {
  checkKey(request.key);
}

function checkKey(key: Uint8Array): void {
  if (key.length === 0) throw RPC_ERRORS.emptyKey;
}

function checkOps(request: TxnRequest, maxOps: number, isStrict: IsStrict): void {
  const count = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (count > maxOps) throw RPC_ERRORS.tooManyOps;
  for (const { key } of request.compare) checkKey(key);
  for (const op of request.success) checkOp(op, maxOps - count, isStrict);
  for (const op of request.failure) checkOp(op, maxOps - count, isStrict);
}

function checkOp({ request: op }: RequestOp, maxOps: number, isStrict: IsStrict): void {
  if (op.case === "requestRange") checkRangeRequest(op.value, isStrict);
  else if (op.case === "requestPut") checkPutRequest(op.value);
  else if (op.case === "requestDeleteRange") checkDeleteRequest(op.value);
  else if (op.case === "requestTxn") checkOps(op.value, maxOps, isStrict);
  else throw RPC_ERRORS.keyNotFound;
}

/**
 * A quick test that returns false if the operations are only ranges and puts of different keys. It compares hashes,
 * which is cheaper than a Set of strings.
 */
function mayConflict(ops: readonly RequestOp[]): boolean {
  const hashes = new Set<number>();
  for (const { request: op } of ops) {
    if (op.case === "requestRange") continue;
    if (op.case !== "requestPut") return true;
    const { key } = op.value;
    let hash = 0;
    for (let at = 0; at < key.length; at += 1) hash = fnvStep(hash, key[at] ?? 0);
    if (hashes.has(hash)) return true;
    hashes.add(hash);
  }
  return false;
}

/** The writes of a list of operations, including nested transactions. */
interface Writes {
  readonly puts: Set<string>;
  /** Bounded ranges only. */
  readonly deletes: IntervalTree<true>;
}

/**
 * Collects the writes of `ops` and checks them for conflicts, in etcd's order: this level's deletes, each nested
 * transaction, then this level's puts. A nested put therefore conflicts with deletes in earlier transactions but not in
 * later ones, and unbounded deletes never conflict. Clients rely on these gaps, so we only close the one in
 * `checkIgnoreFlags`.
 *
 * Merging the smaller set into the larger keeps deep nesting as cheap as a flat transaction.
 * @throws RpcError duplicateKey
 */
function collectWrites(ops: readonly RequestOp[]): Writes {
  let all: Writes = { puts: new Set(), deletes: new IntervalTree() };
  for (const { request: op } of ops) {
    if (op.case !== "requestDeleteRange") continue;
    const { start, end } = decodeKeyRange(op.value.key, op.value.rangeEnd);
    if (end !== undefined && start < end) all.deletes.set(start, end, true);
  }
  for (const { request: op } of ops) {
    if (op.case !== "requestTxn") continue;
    // Only one branch runs, so both may put the same key.
    const branches = mergeWrites(collectWrites(op.value.success), collectWrites(op.value.failure));
    checkDisjoint(branches, all);
    all = mergeWrites(all, branches);
  }
  for (const { request: op } of ops) {
    if (op.case !== "requestPut") continue;
    const key = decodeLatin1(op.value.key);
    if (all.puts.has(key) || all.deletes.contains(key)) throw RPC_ERRORS.duplicateKey;
    all.puts.add(key);
  }
  return all;
}

/** @throws RpcError duplicateKey if `inner` puts a key that `outer` puts or deletes. */
function checkDisjoint(inner: Writes, outer: Writes): void {
  const [few, many] = orderBySize(inner.puts, outer.puts);
  for (const key of few) if (many.has(key)) throw RPC_ERRORS.duplicateKey;
  if (outer.deletes.size === 0) return;
  for (const key of inner.puts) if (outer.deletes.contains(key)) throw RPC_ERRORS.duplicateKey;
}

function mergeWrites(a: Writes, b: Writes): Writes {
  const [fewerPuts, puts] = orderBySize(a.puts, b.puts);
  for (const key of fewerPuts) puts.add(key);
  const [fewerDeletes, deletes] = orderBySize(a.deletes, b.deletes);
  fewerDeletes.forEach((start, end) => deletes.set(start, end, true));
  return { puts, deletes };
}

const orderBySize = <T extends { readonly size: number }>(a: T, b: T): [T, T] =>
  a.size < b.size ? [a, b] : [b, a];

/**
 * Rejects a put with ignore_value or ignore_lease after an unbounded delete of its key. etcd accepts such a
 * transaction, and then every member crashes permanently.
 * @param deletedFrom The lowest start of an unbounded delete so far.
 * @returns the new `deletedFrom` after these operations.
 * @throws RpcError duplicateKey
 */
function checkIgnoreFlags(ops: readonly RequestOp[], deletedFrom: string | undefined): string | undefined {
  let from = deletedFrom;
  for (const { request: op } of ops) {
    if (op.case === "requestPut" && from !== undefined && (op.value.ignoreValue || op.value.ignoreLease)) {
      if (decodeLatin1(op.value.key) >= from) throw RPC_ERRORS.duplicateKey;
    } else if (op.case === "requestDeleteRange") {
      const { start, end } = decodeKeyRange(op.value.key, op.value.rangeEnd);
      if (end === undefined) from = minKey(from, start);
    } else if (op.case === "requestTxn")
      from = minKey(checkIgnoreFlags(op.value.success, from), checkIgnoreFlags(op.value.failure, from));
  }
  return from;
}

function minKey(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return a < b ? a : b;
}
