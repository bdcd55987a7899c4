/**
 * Encodes long responses in steps, and reads the rest of their ranges as it goes. Each value is encoded as soon as it
 * has been read, so that few objects survive a garbage collection. Pure. Source: etcd `api/etcdserverpb/rpc.proto`.
 */

import { encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  type DeleteRangeResult,
  DeleteRangeResultSchema,
  type OpResult,
  type PutResult,
  PutResultSchema,
  RangeResultSchema,
  type TxnResult,
  TxnResultSchema,
} from "#etcd-api/proto/gen/results_pb.ts";
import { Pieces } from "#etcd-api/proto/pieces.ts";
import type { OpenRange } from "#etcd-core/state/mvcc/range.ts";
import {
  RESPONSE_BYTES_MAX,
  RESPONSE_TOO_LARGE,
  type ResponseSize,
} from "#etcd-core/state/mvcc/range-size.ts";
import type { OpenWrite } from "#etcd-core/state/mvcc/write.ts";
import { StepMeter, type Steps } from "#lib/limits/steps.ts";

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
  pieces.appendRaw(encodeMessage(RangeResultSchema, { header }));
  yield* addValues(pieces, FIELD.kvs, range);
  pieces.appendRaw(encodeMessage(RangeResultSchema, { more: range.more, count: range.count }));
  return pieces;
}

/** Encodes a put response with its previous value. @throws RpcError resourceExhausted */
export function* encodePutInSteps(put: OpenWrite<PutResult>, header = put.header): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(encodeMessage(PutResultSchema, { ...put, header }));
  if (put.previous !== undefined) yield* addValues(pieces, FIELD.prevKv, put.previous);
  return pieces;
}

/** Encodes a delete response with its previous values. @throws RpcError resourceExhausted */
export function* encodeDeletionInSteps(
  deletion: OpenWrite<DeleteRangeResult>,
  header = deletion.header,
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(encodeMessage(DeleteRangeResultSchema, { ...deletion, header }));
  if (deletion.previous !== undefined) yield* addValues(pieces, FIELD.prevKvs, deletion.previous);
  return pieces;
}

/** Encodes a transaction's response, including nested transactions. @throws RpcError resourceExhausted */
export function* encodeTxnInSteps(
  txn: TxnResult,
  header = txn.header,
  used = { bytes: 0, steps: 0, meter: new StepMeter() },
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.appendRaw(encodeMessage(TxnResultSchema, { header, succeeded: txn.succeeded }));
  for (const { response } of txn.responses) {
    const body = new Pieces();
    if (response.case === "responseRange") {
      if (used.steps > READ_STEPS_MAX) throw RESPONSE_TOO_LARGE;
      const steps = encodeRangeInSteps(response.value);
      let step = steps.next();
      for (; step.done !== true; step = steps.next(), used.steps += 1) yield;
      body.appendField(FIELD.range, step.value);
    } else if (response.case === "responsePut")
      body.appendField(FIELD.put, yield* encodePutInSteps(response.value));
    else if (response.case === "responseDeleteRange")
      body.appendField(FIELD.deleteRange, yield* encodeDeletionInSteps(response.value));
    else if (response.case === "responseTxn")
      body.appendField(FIELD.txn, yield* encodeTxnInSteps(response.value, response.value.header, used));
    if (response.case !== "responseTxn") used.bytes += body.length;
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
export function isShortTxn({ responses }: TxnResult, left = { ops: SHORT_OPS }): boolean {
  left.ops -= responses.length;
  return (
    left.ops >= 0 &&
    responses.every(({ response }) =>
      response.case === "responseTxn"
        ? isShortTxn(response.value, left)
        : findOpenRange(response)?.rest === undefined,
    )
  );
}

/** Adds to `size` the parts of a response that have not been read yet. */
export function addUnread(size: ResponseSize, op: OpResult["response"]): ResponseSize {
  const source = findOpenRange(op)?.source;
  if (source !== undefined) size.addRange(...source);
  if (op.case === "responseTxn") for (const { response } of op.value.responses) addUnread(size, response);
  return size;
}

function findOpenRange(op: OpResult["response"]): OpenRange | undefined {
  if (op.case === "responseRange") return op.value;
  if (op.case !== "responsePut" && op.case !== "responseDeleteRange") return undefined;
  const write: OpenWrite<PutResult | DeleteRangeResult> = op.value;
  return write.previous;
}

function* addValues(pieces: Pieces, field: number, { kvs, rest }: OpenRange): Steps<void> {
  for (;;) {
    const isDone = rest?.next().done ?? true;
    for (const kv of kvs.splice(0)) pieces.appendField(field, kv);
    if (pieces.length > RESPONSE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    if (isDone) return;
    yield;
  }
}
