/**
 * Executes a transaction in three steps. It evaluates all conditions, including nested ones, against the initial state.
 * It then checks the operations on the chosen path, and finally applies them as one revision. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Txn, compareToPath, checkRequests, applyTxn).
 */
import { runToEnd, StepMeter, type Steps } from "#lib/limits/steps.ts";
import {
  newResponseHeader,
  newResponseOp,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, type RpcError, rpcErrorOf } from "#wire/proto/rpc-error.ts";
import { compareHolds } from "./compare.ts";
import type { View } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { checkSort, openRange } from "./range.ts";
import { checkIgnored, checkLease, deleteRange, entryMeter, put } from "./write.ts";

/** The branch that a transaction takes. */
interface Path {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  /** The paths of the transactions among `ops`, in order. */
  readonly nested: readonly Path[];
}

export type TxnOutcome = { readonly response: TxnResponse } | { readonly error: RpcError };

/** Implements `KeySpace.txn`. */
export function applyTxn(store: KeyStore, request: TxnRequest, isServing: boolean): TxnOutcome {
  const path = runToEnd(pathOf(store, request, store.now, new StepMeter()));
  check(path, (op) => checkPutOp(store, op));
  for (const nested of path.nested) check(nested, (op) => checkRangeOp(store, op));
  const error = isServing ? firstRangeError(store, path.ops) : undefined;
  const isAnswered = isServing && error === undefined;
  const responses = applyPath(store, path, isAnswered);
  if (error !== undefined) return { error };
  return {
    response: {
      header: newResponseHeader({ revision: store.visible }),
      succeeded: path.succeeded,
      responses,
    },
  };
}

/** Implements `KeySpace.checkTxnNow`. */
export function checkTxnNow(store: KeyStore, request: TxnRequest): void {
  const path = runToEnd(pathOf(store, request, store.now, new StepMeter()));
  check(path, (op) => checkPutOp(store, op));
  check(path, (op) => checkRangeOp(store, op));
}

/** Implements `KeySpace.readTxn`. */
export function* readTxn(store: KeyStore, request: TxnRequest): Steps<TxnResponse> {
  const { now } = store;
  const path = yield* pathOf(store, request, now, new StepMeter());
  check(path, (op) => checkRangeOp(store, op, now));
  const responses = applyPath(store, path, true, now);
  return { header: newResponseHeader({ revision: now.revision }), succeeded: path.succeeded, responses };
}

/** Runs the operations on the chosen path. @param view The state that a read-only transaction reads. */
function applyPath(store: KeyStore, path: Path, isAnswered: boolean, view?: View): readonly ResponseOp[] {
  const { counts } = store;
  const before = counts.ranges + counts.puts + counts.deletes;
  const responses = applyOps(store, path, isAnswered ? entryMeter() : undefined, view);
  if (counts.ranges + counts.puts + counts.deletes > before + 1) counts.txns += 1;
  return responses;
}

function* pathOf(store: KeyStore, request: TxnRequest, view: View, meter: StepMeter): Steps<Path> {
  let succeeded = true;
  for (const compare of request.compare) succeeded &&= yield* compareHolds(store, compare, view, meter);
  const ops = succeeded ? request.success : request.failure;
  const nested: Path[] = [];
  for (const { requestTxn } of ops)
    if (requestTxn !== undefined) nested.push(yield* pathOf(store, requestTxn, view, meter));
  return { succeeded, ops, nested };
}

/** Calls `checkOp` for each operation on the path in order, descending into nested transactions. */
function check({ ops, nested }: Path, checkOp: (op: RequestOp) => void): void {
  const paths = nested.values();
  for (const op of ops) {
    const path = op.requestTxn === undefined ? undefined : paths.next().value;
    if (path === undefined) checkOp(op);
    else check(path, checkOp);
  }
}

function checkPutOp(store: KeyStore, { requestPut }: RequestOp): void {
  if (requestPut === undefined) return;
  checkIgnored(store, requestPut);
  checkLease(store, requestPut);
}

/**
 * Checks that a range can be read. Inside a transaction, etcd compares even a negative revision with the compact
 * revision, which it does not do for a plain range.
 */
function checkRangeOp(store: KeyStore, { requestRange }: RequestOp, now?: View): void {
  if (requestRange === undefined) return;
  if (requestRange.revision < 0 && requestRange.revision < store.compactRevision) throw RPC_ERRORS.compacted;
  checkSort(requestRange);
  if (requestRange.revision > (now?.revision ?? store.visible)) throw RPC_ERRORS.futureRevision;
  store.readable(requestRange.revision);
}

/** Returns the error of the first range that cannot be read. */
function firstRangeError(store: KeyStore, ops: readonly RequestOp[]): RpcError | undefined {
  return rpcErrorOf(() => {
    for (const op of ops) checkRangeOp(store, op);
  });
}

/**
 * Runs the operations and returns their responses.
 * @param meter Undefined if no client will see the responses. All reads are then skipped.
 */
function applyOps(
  store: KeyStore,
  { ops, nested }: Path,
  meter: StepMeter | undefined,
  view: View | undefined,
): readonly ResponseOp[] {
  const paths = nested.values();
  return ops.map((op) => {
    if (op.requestRange !== undefined) {
      if (meter === undefined) return newResponseOp();
      store.counts.ranges += 1;
      return newResponseOp({ responseRange: openRange(store, op.requestRange, meter, view) });
    }
    if (op.requestPut !== undefined) return newResponseOp({ responsePut: put(store, op.requestPut, meter) });
    if (op.requestDeleteRange !== undefined)
      return newResponseOp({ responseDeleteRange: deleteRange(store, op.requestDeleteRange, meter) });
    const path = op.requestTxn === undefined ? undefined : paths.next().value;
    if (path === undefined) return newResponseOp();
    const responses = applyOps(store, path, meter, view);
    return newResponseOp({
      responseTxn: { header: newResponseHeader(), succeeded: path.succeeded, responses },
    });
  });
}
