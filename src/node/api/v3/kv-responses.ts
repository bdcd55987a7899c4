/**
 * Encodes long responses in steps, and reads the rest of their ranges as it goes. Each value is encoded as soon as it
 * has been read, so that few objects survive a garbage collection. Pure. Source: etcd `api/etcdserverpb/rpc.proto`.
 */

import type { OpenRange } from "#etcd/state/mvcc/range.ts";
import { RESPONSE_BYTES_MAX, RESPONSE_TOO_LARGE, type ResponseSize } from "#etcd/state/mvcc/range-size.ts";
import type { OpenWrite } from "#etcd/state/mvcc/write.ts";
import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { Pieces } from "#wire/proto/pieces.ts";

const FIELD = {
  kvs: 2,
  prevKv: 2,
  prevKvs: 3,
  responses: 3,
  range: 1,
  put: 2,
  deleteRange: 3,
  txn: 4,
} as const;

/**
 * A transaction fails if it starts another range after this many steps. Otherwise thousands of ranges could each read
 * the whole keyspace.
 */
const READ_STEPS_MAX = 10_000;

/**
 * Encodes a range response, and empties `range.kvs` in doing so.
 * @throws RpcError resourceExhausted if the response is too large.
 */
export function* encodeRangeInSteps(range: OpenRange, header = range.header): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(rpc.encodeRangeResponse(rpc.newRangeResponse({ header })));
  yield* addValues(pieces, FIELD.kvs, range);
  pieces.appendRaw(rpc.encodeRangeResponse(rpc.newRangeResponse({ more: range.more, count: range.count })));
  return pieces;
}

/** Encodes a put response with its previous value. @throws RpcError resourceExhausted */
export function* encodePutInSteps(put: OpenWrite<rpc.PutResponse>, header = put.header): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(rpc.encodePutResponse({ ...put, header }));
  if (put.previous !== undefined) yield* addValues(pieces, FIELD.prevKv, put.previous);
  return pieces;
}

/** Encodes a delete response with its previous values. @throws RpcError resourceExhausted */
export function* encodeDeletionInSteps(
  deletion: OpenWrite<rpc.DeleteRangeResponse>,
  header = deletion.header,
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(rpc.encodeDeleteRangeResponse({ ...deletion, header }));
  if (deletion.previous !== undefined) yield* addValues(pieces, FIELD.prevKvs, deletion.previous);
  return pieces;
}

/** Encodes a transaction's response, including nested transactions. @throws RpcError resourceExhausted */
export function* encodeTxnInSteps(
  txn: rpc.TxnResponse,
  header = txn.header,
  used = { bytes: 0, steps: 0, meter: new StepMeter() },
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(rpc.encodeTxnResponse({ header, succeeded: txn.succeeded, responses: [] }));
  for (const op of txn.responses) {
    const { responseRange, responsePut, responseDeleteRange, responseTxn } = op;
    const body = new Pieces();
    if (responseRange !== undefined) {
      if (used.steps > READ_STEPS_MAX) throw RESPONSE_TOO_LARGE;
      const steps = encodeRangeInSteps(responseRange as OpenRange);
      let step = steps.next();
      for (; step.done !== true; step = steps.next(), used.steps += 1) yield;
      body.appendField(FIELD.range, step.value);
    } else if (responsePut !== undefined) body.appendField(FIELD.put, yield* encodePutInSteps(responsePut));
    else if (responseDeleteRange !== undefined)
      body.appendField(FIELD.deleteRange, yield* encodeDeletionInSteps(responseDeleteRange));
    else if (responseTxn !== undefined)
      body.appendField(FIELD.txn, yield* encodeTxnInSteps(responseTxn, responseTxn.header, used));
    else body.appendRaw(rpc.encodeResponseOp(op));
    if (responseTxn === undefined) used.bytes += body.length;
    if (used.bytes > RESPONSE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    pieces.appendField(FIELD.responses, body);
    if (used.meter.shouldYield(OP_BYTES + body.length)) yield;
  }
  return pieces;
}

/** The cost of encoding one operation, for a `StepMeter`. */
const OP_BYTES = 4096;
/** The limit on operations in a short response. Its values need no limit, because they were read in a single step. */
const SHORT_OPS = 512;

/** Whether a transaction's response is complete, and short enough to be encoded at once. */
export function isShortTxn({ responses }: rpc.TxnResponse, left = { ops: SHORT_OPS }): boolean {
  left.ops -= responses.length;
  return (
    left.ops >= 0 &&
    responses.every((op) =>
      op.responseTxn === undefined ? findOpenRange(op)?.rest === undefined : isShortTxn(op.responseTxn, left),
    )
  );
}

/** Adds to `size` the parts of a response that have not been read yet. */
export function addUnread(size: ResponseSize, op: Partial<rpc.ResponseOp>): ResponseSize {
  const source = findOpenRange(op)?.source;
  if (source !== undefined) size.addRange(...source);
  for (const nested of op.responseTxn?.responses ?? []) addUnread(size, nested);
  return size;
}

function findOpenRange({
  responseRange,
  responsePut,
  responseDeleteRange,
}: Partial<rpc.ResponseOp>): OpenRange | undefined {
  const write: OpenWrite<object> | undefined = responsePut ?? responseDeleteRange;
  return write?.previous ?? (responseRange as OpenRange | undefined);
}

function* addValues(pieces: Pieces, field: number, { kvs, rest }: OpenRange): Steps<void> {
  for (;;) {
    const isDone = rest?.next().done ?? true;
    for (const kv of kvs.splice(0)) pieces.appendField(field, kv.encoded);
    if (pieces.length > RESPONSE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    if (isDone) return;
    yield;
  }
}
