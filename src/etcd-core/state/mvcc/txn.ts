/**
 * Executes a transaction in three steps. It evaluates all conditions, including nested ones, against the initial state.
 * It then checks the operations on the chosen path, and finally applies them as one revision. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Txn, compareToPath, checkRequests, applyTxn).
 */

import { toNumber } from "#etcd-api/proto/codec.ts";
import { type OpResult, type TxnResult } from "#etcd-api/proto/gen/results_pb.ts";
import type { RequestOp, TxnRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { catchRpcError, RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import { runToEnd, StepMeter, type Steps } from "#lib/limits/steps.ts";
import { evaluateCompare } from "./compare.ts";
import type { RevisionView } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { checkSort, openRange } from "./range.ts";
import { createOpResult, createTxnResult } from "./results.ts";
import { applyDeleteRange, applyPut, checkIgnored, checkLease, createEntryMeter } from "./write.ts";

/** The branch that a transaction takes. */
interface Path {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  /** The paths of the transactions among `ops`, in order. */
  readonly nested: readonly Path[];
}

export type TxnOutcome = { readonly response: TxnResult } | { readonly error: RpcError };

/** Implements `KeySpace.txn`. */
export function applyTxn(store: KeyStore, request: TxnRequest, isServing: boolean): TxnOutcome {
  const path = runToEnd(choosePath(store, request, store.currentView, new StepMeter()));
  checkPath(path, (op) => checkPutOp(store, op));
  for (const nested of path.nested) checkPath(nested, (op) => checkRangeOp(store, op));
  const error = isServing ? findRangeError(store, path.ops) : undefined;
  const needsResponse = isServing && error === undefined;
  const responses = applyPath(store, path, needsResponse);
  if (error !== undefined) return { error };
  return { response: createTxnResult(store.visibleRevision, path.succeeded, responses) };
}

/** Implements `KeySpace.checkTxnNow`. */
export function checkTxnNow(store: KeyStore, request: TxnRequest): void {
  const path = runToEnd(choosePath(store, request, store.currentView, new StepMeter()));
  checkPath(path, (op) => checkPutOp(store, op));
  checkPath(path, (op) => checkRangeOp(store, op));
}

/** Implements `KeySpace.readTxn`. */
export function* readTxn(store: KeyStore, request: TxnRequest): Steps<TxnResult> {
  const { currentView: now } = store;
  const path = yield* choosePath(store, request, now, new StepMeter());
  checkPath(path, (op) => checkRangeOp(store, op, now));
  const responses = applyPath(store, path, true, now);
  return createTxnResult(now.revision, path.succeeded, responses);
}

/** Runs the operations on the chosen path. @param view The state that a read-only transaction reads. */
function applyPath(store: KeyStore, path: Path, needsResponse: boolean, view?: RevisionView): OpResult[] {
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
  for (const { request: op } of ops)
    if (op.case === "requestTxn") nested.push(yield* choosePath(store, op.value, view, meter));
  return { succeeded, ops, nested };
}

/** Calls `checkOp` for each operation on the path in order, descending into nested transactions. */
function checkPath({ ops, nested }: Path, checkOp: (op: RequestOp) => void): void {
  const paths = nested.values();
  for (const op of ops) {
    const path = op.request.case === "requestTxn" ? paths.next().value : undefined;
    if (path === undefined) checkOp(op);
    else checkPath(path, checkOp);
  }
}

function checkPutOp(store: KeyStore, { request: op }: RequestOp): void {
  if (op.case !== "requestPut") return;
  checkIgnored(store, op.value);
  checkLease(store, op.value);
}

/**
 * Checks that a range can be read. Inside a transaction, etcd compares even a negative revision with the compact
 * revision, which it does not do for a plain range.
 */
function checkRangeOp(store: KeyStore, { request: op }: RequestOp, now?: RevisionView): void {
  if (op.case !== "requestRange") return;
  const revision = toNumber(op.value.revision);
  if (revision < 0 && revision < store.compactRevision) throw RPC_ERRORS.compacted;
  checkSort(op.value);
  if (revision > (now?.revision ?? store.visibleRevision)) throw RPC_ERRORS.futureRevision;
  store.resolveRevision(revision);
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
): OpResult[] {
  const paths = nested.values();
  const applyOp = (op: RequestOp["request"]): OpResult["response"] => {
    if (op.case === "requestRange" && meter !== undefined) {
      store.counts.ranges += 1;
      return { case: "responseRange", value: openRange(store, op.value, meter, view) };
    }
    if (op.case === "requestPut") return { case: "responsePut", value: applyPut(store, op.value, meter) };
    if (op.case === "requestDeleteRange")
      return { case: "responseDeleteRange", value: applyDeleteRange(store, op.value, meter) };
    const path = op.case === "requestTxn" ? paths.next().value : undefined;
    if (path === undefined) return { case: undefined };
    const responses = applyOps(store, path, meter, view);
    return {
      case: "responseTxn",
      value: createTxnResult(0, path.succeeded, responses),
    };
  };
  return ops.map(({ request }) => createOpResult(applyOp(request)));
}
