/**
 * Encodes long responses in steps, and reads the rest of their ranges on the way. Each value is packed as soon as it has
 * been read, which leaves the garbage collector few objects to keep. Pure. Source: etcd `api/etcdserverpb/rpc.proto`.
 */
import { StepMeter, type Steps } from "#lib/limits/steps.ts";
import type { OpenRange } from "#node/state/mvcc/range.ts";
import type { OpenDeletion } from "#node/state/mvcc/write.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { Pieces } from "#wire/proto/pieces.ts";
import { Code, RpcError } from "#wire/proto/rpc-error.ts";

const FIELD = { kvs: 2, prevKvs: 3, responses: 3, range: 1, deleteRange: 3, txn: 4 } as const;

/**
 * Once the ranges of a transaction have returned this much or taken this many steps, a further range is an error.
 * Thousands of ranges could otherwise each read the whole keyspace. Writes still happen, as on every other member.
 */
const READ_BYTES_MAX = 64 * 2 ** 20;
const READ_STEPS_MAX = 10_000;
const READS_TOO_MUCH = new RpcError(
  Code.resourceExhausted,
  `etcdserver: the ranges of the txn read more than ${READ_BYTES_MAX / 2 ** 20} MiB; its writes were applied; send the ranges separately`,
);

export function* rangePieces(range: OpenRange, header = range.header): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.raw(rpc.encodeRangeResponse(rpc.newRangeResponse({ header })));
  yield* addValues(pieces, FIELD.kvs, range);
  pieces.raw(rpc.encodeRangeResponse(rpc.newRangeResponse({ more: range.more, count: range.count })));
  return pieces;
}

export function* deletionPieces(deletion: OpenDeletion, header = deletion.header): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.raw(rpc.encodeDeleteRangeResponse({ ...deletion, header }));
  if (deletion.previous !== undefined) yield* addValues(pieces, FIELD.prevKvs, deletion.previous);
  return pieces;
}

/** @throws RpcError resourceExhausted */
export function* txnPieces(
  txn: rpc.TxnResponse,
  header = txn.header,
  used = { bytes: 0, steps: 0, meter: new StepMeter() },
): Steps<Pieces> {
  const pieces = new Pieces();
  pieces.raw(rpc.encodeTxnResponse({ header, succeeded: txn.succeeded, responses: [] }));
  for (const op of txn.responses) {
    const { responseRange, responseDeleteRange, responseTxn } = op;
    const body = new Pieces();
    if (responseRange !== undefined) {
      if (used.bytes > READ_BYTES_MAX || used.steps > READ_STEPS_MAX) throw READS_TOO_MUCH;
      const steps = rangePieces(responseRange as OpenRange);
      let step = steps.next();
      for (; step.done !== true; step = steps.next(), used.steps += 1) yield;
      body.field(FIELD.range, step.value);
      used.bytes += body.length;
    } else if (responseDeleteRange !== undefined)
      body.field(FIELD.deleteRange, yield* deletionPieces(responseDeleteRange));
    else if (responseTxn !== undefined)
      body.field(FIELD.txn, yield* txnPieces(responseTxn, responseTxn.header, used));
    else body.raw(rpc.encodeResponseOp(op));
    pieces.field(FIELD.responses, body);
    if (used.meter.ends(OP_BYTES + body.length)) yield;
  }
  return pieces;
}

/** The cost of encoding one operation, for a `StepMeter`. */
const OP_BYTES = 4096;

/** Whether a transaction's response is complete, and short enough to be encoded at once. */
export function isShortTxn({ responses }: rpc.TxnResponse): boolean {
  return (
    responses.length <= 4 &&
    responses.every(
      ({ responseRange = {}, responseDeleteRange = {}, responseTxn }) =>
        responseTxn === undefined && !("rest" in responseRange || "previous" in responseDeleteRange),
    )
  );
}

function* addValues(pieces: Pieces, field: number, { kvs, rest }: OpenRange): Steps<void> {
  for (;;) {
    const isDone = rest?.next().done ?? true;
    for (const kv of kvs.splice(0)) pieces.field(field, kv.encoded);
    if (isDone) return;
    yield;
  }
}
