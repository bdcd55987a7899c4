/**
 * What can be said of a transaction before anybody does it: the API refuses what is wrong, so that it never gets into the
 * log. Pure. Source: etcd `server/etcdserver/api/v3rpc/key.go` (checkTxnRequest, checkIntervals), `apply.go`.
 */
import { latin1Of } from "../../../lib/latin1.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../../../wire/proto/gen/rpc.ts";
import { keyRangeOf } from "../../../wire/proto/key-range.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import { IntervalTree } from "./interval-tree.ts";
import { checkSort } from "./range.ts";

/** Whether all its operations are ranges: what lies in another transaction counts as a write. */
export function isReadOnlyTxn({ success, failure }: TxnRequest): boolean {
  const isRange = (op: RequestOp): boolean => op.requestRange !== undefined;
  return success.every(isRange) && failure.every(isRange);
}

/**
 * The keys, operations, their flags, and how many there are; then, that no key is put twice, or deleted and put, on one
 * path.
 * @param maxOps Of conditions, and of operations on either branch; a transaction inside has what is left of it.
 * @throws RpcError tooManyOps, emptyKey, valueProvided, leaseProvided, keyNotFound (an operation that is none),
 * invalidSortOption, duplicateKey
 */
export function checkTxn(request: TxnRequest, maxOps: number): void {
  checkOps(request, maxOps);
  for (const ops of [request.success, request.failure]) {
    writesOf(ops);
    checkKept(ops, undefined);
  }
}

/** @throws RpcError emptyKey, invalidSortOption */
export function checkRangeRequest(request: RangeRequest): void {
  checkKey(request.key);
  checkSort(request);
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

function checkOps(request: TxnRequest, maxOps: number): void {
  const count = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (count > maxOps) throw RPC_ERRORS.tooManyOps;
  for (const { key } of request.compare) checkKey(key);
  for (const op of request.success) checkOp(op, maxOps - count);
  for (const op of request.failure) checkOp(op, maxOps - count);
}

function checkOp(op: RequestOp, maxOps: number): void {
  if (op.requestRange !== undefined) checkRangeRequest(op.requestRange);
  else if (op.requestPut !== undefined) checkPutRequest(op.requestPut);
  else if (op.requestDeleteRange !== undefined) checkDeleteRequest(op.requestDeleteRange);
  else if (op.requestTxn === undefined) throw RPC_ERRORS.keyNotFound;
  else checkOps(op.requestTxn, maxOps);
}

/** What a list of operations writes, with all transactions inside. */
interface Writes {
  readonly puts: Set<string>;
  /** Those that have an end. */
  readonly deletes: IntervalTree<true>;
}

/**
 * As etcd looks at them: deletes of this level, then each transaction inside in turn, then puts of this level. So a put
 * in a transaction is held against the deletes of those before it, but not against the deletes of those after it; and a
 * delete without an end is held against nothing. Clients rely on what is let through, but for what `checkKept` refuses.
 *
 * The smaller set goes into the greater one, so that transactions deep inside of each other cost no more than flat ones.
 * @throws RpcError duplicateKey
 */
function writesOf(ops: readonly RequestOp[]): Writes {
  let all: Writes = { puts: new Set(), deletes: new IntervalTree() };
  for (const { requestDeleteRange: request } of ops) {
    if (request === undefined) continue;
    const { start, end } = keyRangeOf(request.key, request.rangeEnd);
    if (end !== undefined && start < end) all.deletes.set(start, end, true);
  }
  for (const { requestTxn: txn } of ops) {
    if (txn === undefined) continue;
    // One of the two is done: they may put the same key.
    const branches = either(writesOf(txn.success), writesOf(txn.failure));
    checkDisjoint(branches, all);
    all = either(all, branches);
  }
  for (const { requestPut: request } of ops) {
    if (request === undefined) continue;
    const key = latin1Of(request.key);
    if (all.puts.has(key) || all.deletes.hasAround(key)) throw RPC_ERRORS.duplicateKey;
    all.puts.add(key);
  }
  return all;
}

/** @throws RpcError duplicateKey if a put of `inner` is of a key that is put or deleted in `outer`. */
function checkDisjoint(inner: Writes, outer: Writes): void {
  const [few, many] = inner.puts.size < outer.puts.size ? [inner.puts, outer.puts] : [outer.puts, inner.puts];
  for (const key of few) if (many.has(key)) throw RPC_ERRORS.duplicateKey;
  if (outer.deletes.size === 0) return;
  for (const key of inner.puts) if (outer.deletes.hasAround(key)) throw RPC_ERRORS.duplicateKey;
}

function either(a: Writes, b: Writes): Writes {
  return {
    puts: union(a.puts, b.puts),
    deletes: unionOfRanges(a.deletes, b.deletes),
  };
}

function union(a: Set<string>, b: Set<string>): Set<string> {
  const [few, many] = a.size < b.size ? [a, b] : [b, a];
  for (const key of few) many.add(key);
  return many;
}

function unionOfRanges(a: IntervalTree<true>, b: IntervalTree<true>): IntervalTree<true> {
  const [few, many] = a.size < b.size ? [a, b] : [b, a];
  few.forEach((start, end) => many.set(start, end, true));
  return many;
}

/**
 * A put that keeps a value or a lease which the same transaction has deleted before, by a delete without an end, ends the
 * process of every real etcd, for good: here it is refused, the one case in which more is refused than by etcd.
 * @param deletedFrom The first key that was deleted so far, with all that follow it; undefined: none was.
 * @returns the same, after these operations.
 * @throws RpcError duplicateKey
 */
function checkKept(ops: readonly RequestOp[], deletedFrom: string | undefined): string | undefined {
  let from = deletedFrom;
  for (const { requestPut, requestDeleteRange, requestTxn } of ops) {
    if (
      requestPut !== undefined &&
      from !== undefined &&
      (requestPut.ignoreValue || requestPut.ignoreLease)
    ) {
      if (latin1Of(requestPut.key) >= from) throw RPC_ERRORS.duplicateKey;
    } else if (requestDeleteRange !== undefined) {
      const { start, end } = keyRangeOf(requestDeleteRange.key, requestDeleteRange.rangeEnd);
      if (end === undefined) from = lesser(from, start);
    } else if (requestTxn !== undefined)
      from = lesser(checkKept(requestTxn.success, from), checkKept(requestTxn.failure, from));
  }
  return from;
}

function lesser(a: string | undefined, b: string | undefined): string | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return a < b ? a : b;
}
