/**
 * Executes a transaction in three steps. It evaluates all conditions, including nested ones, against the initial state.
 * It then checks the operations on the chosen path, and finally applies them as one revision. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Txn, compareToPath, checkRequests, applyTxn).
 */
import {
  newResponseHeader,
  newResponseOp,
  type RangeRequest,
  type RequestOp,
  type ResponseOp,
  type TxnRequest,
  type TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { compareHolds } from "./compare.ts";
import type { KeyStore } from "./key-store.ts";
import { checkRange, readRange } from "./range.ts";
import { checkIgnored, checkLease, deleteRange, put } from "./write.ts";

/**
 * Once the ranges of a transaction have read this much, its remaining ranges are skipped and the client gets an error.
 * Thousands of ranges could otherwise each read the whole keyspace. Writes still happen, as on every other member.
 */
const READ_BYTES_MAX = 64 * 2 ** 20;
const READS_TOO_MUCH = new RpcError(
  Code.resourceExhausted,
  `etcdserver: the ranges of the txn read more than ${READ_BYTES_MAX / 2 ** 20} MiB; its writes were applied; send the ranges separately`,
);

interface ReadBudget {
  bytesLeft: number;
  hasSkipped: boolean;
}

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
  const path = pathOf(store, request);
  check(path, (op) => checkPutOp(store, op));
  for (const nested of path.nested) check(nested, (op) => checkRangeOp(store, op));
  const error = isServing ? firstRangeError(store, path.ops) : undefined;
  const isAnswered = isServing && error === undefined;
  const responses = applyPath(store, path, isAnswered);
  if (error !== undefined || responses === undefined) return { error: error ?? READS_TOO_MUCH };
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
  const path = pathOf(store, request);
  check(path, (op) => checkPutOp(store, op));
  check(path, (op) => checkRangeOp(store, op));
}

/** Implements `KeySpace.readTxn`. */
export function readTxn(store: KeyStore, request: TxnRequest): TxnResponse {
  const path = pathOf(store, request);
  check(path, (op) => checkRangeOp(store, op));
  const responses = applyPath(store, path, true);
  if (responses === undefined) throw READS_TOO_MUCH;
  return { header: newResponseHeader({ revision: store.visible }), succeeded: path.succeeded, responses };
}

/** @returns undefined if a range was skipped. */
function applyPath(store: KeyStore, path: Path, isAnswered: boolean): readonly ResponseOp[] | undefined {
  const { counts } = store;
  const before = counts.ranges + counts.puts + counts.deletes;
  const budget: ReadBudget = { bytesLeft: READ_BYTES_MAX, hasSkipped: false };
  const responses = applyOps(store, path, isAnswered, budget);
  if (counts.ranges + counts.puts + counts.deletes > before + 1) counts.txns += 1;
  return budget.hasSkipped ? undefined : responses;
}

function pathOf(store: KeyStore, request: TxnRequest): Path {
  const succeeded = request.compare.every((compare) => compareHolds(store, compare));
  const ops = succeeded ? request.success : request.failure;
  const nested: Path[] = [];
  for (const { requestTxn } of ops) if (requestTxn !== undefined) nested.push(pathOf(store, requestTxn));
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

/** Inside a transaction, etcd compares a negative revision with the compact revision. A plain range does not. */
function checkRangeOp(store: KeyStore, { requestRange }: RequestOp): void {
  if (requestRange === undefined) return;
  if (requestRange.revision < 0 && requestRange.revision < store.compactRevision) throw RPC_ERRORS.compacted;
  checkRange(store, requestRange);
}

/** Returns the error of the first range that cannot be read. */
function firstRangeError(store: KeyStore, ops: readonly RequestOp[]): RpcError | undefined {
  try {
    for (const op of ops) checkRangeOp(store, op);
  } catch (error) {
    if (error instanceof RpcError) return error;
    throw error;
  }
  return undefined;
}

/** @param areRangesRead False skips this level's ranges, because no client sees the response. */
function applyOps(
  store: KeyStore,
  { ops, nested }: Path,
  areRangesRead: boolean,
  budget: ReadBudget,
): readonly ResponseOp[] {
  const paths = nested.values();
  return ops.map((op) => {
    if (op.requestRange !== undefined)
      return areRangesRead ? readWithin(budget, store, op.requestRange) : newResponseOp();
    if (op.requestPut !== undefined) return newResponseOp({ responsePut: put(store, op.requestPut) });
    if (op.requestDeleteRange !== undefined)
      return newResponseOp({ responseDeleteRange: deleteRange(store, op.requestDeleteRange) });
    const path = op.requestTxn === undefined ? undefined : paths.next().value;
    if (path === undefined) return newResponseOp();
    const responses = applyOps(store, path, true, budget);
    return newResponseOp({
      responseTxn: { header: newResponseHeader(), succeeded: path.succeeded, responses },
    });
  });
}

function readWithin(budget: ReadBudget, store: KeyStore, request: RangeRequest): ResponseOp {
  budget.hasSkipped = budget.bytesLeft < 0;
  if (budget.hasSkipped) return newResponseOp();
  store.readBytes = 0;
  const responseRange = readRange(store, request);
  budget.bytesLeft -= store.readBytes;
  return newResponseOp({ responseRange });
}
