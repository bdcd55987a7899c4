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
import { catchRpcError, RPC_ERRORS, type RpcError } from "#wire/proto/rpc-error.ts";
import { evaluateCompare } from "./compare.ts";
import type { RevisionView } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { checkSort, openRange } from "./range.ts";
import { applyDeleteRange, applyPut, checkIgnored, checkLease, createEntryMeter } from "./write.ts";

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
  const path = runToEnd(choosePath(store, request, store.currentView, new StepMeter()));
  checkPath(path, (op) => checkPutOp(store, op));
  for (const nested of path.nested) checkPath(nested, (op) => checkRangeOp(store, op));
  const error = isServing ? findRangeError(store, path.ops) : undefined;
  const needsResponse = isServing && error === undefined;
  const responses = applyPath(store, path, needsResponse);
  if (error !== undefined) return { error };
  return {
    response: {
      header: newResponseHeader({ revision: store.visibleRevision }),
      succeeded: path.succeeded,
      responses,
    },
  };
}

/** Implements `KeySpace.checkTxnNow`. */
export function checkTxnNow(store: KeyStore, request: TxnRequest): void {
  const path = runToEnd(choosePath(store, request, store.currentView, new StepMeter()));
  checkPath(path, (op) => checkPutOp(store, op));
  checkPath(path, (op) => checkRangeOp(store, op));
}

/** Implements `KeySpace.readTxn`. */
export function* readTxn(store: KeyStore, request: TxnRequest): Steps<TxnResponse> {
  const { currentView: now } = store;
  const path = yield* choosePath(store, request, now, new StepMeter());
  checkPath(path, (op) => checkRangeOp(store, op, now));
  const responses = applyPath(store, path, true, now);
  return { header: newResponseHeader({ revision: now.revision }), succeeded: path.succeeded, responses };
}

/** Runs the operations on the chosen path. @param view The state that a read-only transaction reads. */
function applyPath(
  store: KeyStore,
  path: Path,
  needsResponse: boolean,
  view?: RevisionView,
): readonly ResponseOp[] {
  const { counts } = store;
  const before = counts.ranges + counts.puts + counts.deletes;
  const responses = applyOps(store, path, needsResponse ? createEntryMeter() : undefined, view);
  if (counts.ranges + counts.puts + counts.deletes > before + 1) counts.txns += 1;
  return responses;
}

function* choosePath(
  store: KeyStore,
  request: TxnRequest,
  view: RevisionView,
  meter: StepMeter,
): Steps<Path> {
  let succeeded = true;
  for (const compare of request.compare) succeeded &&= yield* evaluateCompare(store, compare, view, meter);
  const ops = succeeded ? request.success : request.failure;
  const nested: Path[] = [];
  for (const { requestTxn } of ops)
    if (requestTxn !== undefined) nested.push(yield* choosePath(store, requestTxn, view, meter));
  return { succeeded, ops, nested };
}

/** Calls `checkOp` for each operation on the path in order, descending into nested transactions. */
function checkPath({ ops, nested }: Path, checkOp: (op: RequestOp) => void): void {
  const paths = nested.values();
  for (const op of ops) {
    const path = op.requestTxn === undefined ? undefined : paths.next().value;
    if (path === undefined) checkOp(op);
    else checkPath(path, checkOp);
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
function checkRangeOp(store: KeyStore, { requestRange }: RequestOp, now?: RevisionView): void {
  if (requestRange === undefined) return;
  if (requestRange.revision < 0 && requestRange.revision < store.compactRevision) throw RPC_ERRORS.compacted;
  checkSort(requestRange);
  if (requestRange.revision > (now?.revision ?? store.visibleRevision)) throw RPC_ERRORS.futureRevision;
  store.resolveRevision(requestRange.revision);
}

/** Returns the error of the first range that cannot be read. */
function findRangeError(store: KeyStore, ops: readonly RequestOp[]): RpcError | undefined {
  return catchRpcError(() => {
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
  view: RevisionView | undefined,
): readonly ResponseOp[] {
  const paths = nested.values();
  return ops.map((op) => {
    if (op.requestRange !== undefined) {
      if (meter === undefined) return newResponseOp();
      store.counts.ranges += 1;
      return newResponseOp({ responseRange: openRange(store, op.requestRange, meter, view) });
    }
    if (op.requestPut !== undefined)
      return newResponseOp({ responsePut: applyPut(store, op.requestPut, meter) });
    if (op.requestDeleteRange !== undefined)
      return newResponseOp({ responseDeleteRange: applyDeleteRange(store, op.requestDeleteRange, meter) });
    const path = op.requestTxn === undefined ? undefined : paths.next().value;
    if (path === undefined) return newResponseOp();
    const responses = applyOps(store, path, meter, view);
    return newResponseOp({
      responseTxn: { header: newResponseHeader(), succeeded: path.succeeded, responses },
    });
  });
}
