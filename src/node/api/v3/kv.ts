/** `etcdserverpb.KV`. Source: etcd `server/etcdserver/api/v3rpc/key.go`, `server/etcdserver/v3_server.go`. */

import { encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import {
  type DeleteRangeResult,
  DeleteRangeResultSchema,
  type OpResult,
  type PutResult,
  RangeResultSchema,
  type TxnResult,
} from "#etcd-api/proto/gen/results_pb.ts";
import {
  type DeleteRangeRequest,
  KV,
  type PutRequest,
  type RangeRequest,
  RangeRequest_SortTarget,
  type RequestOp,
  type ResponseHeader,
  type TxnRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { decodePutRequest, decodeRangeRequest } from "#etcd-api/proto/kv/kv-decoders.ts";
import {
  encodePutResult,
  encodeRangeResult,
  encodeRangeValues,
  encodeTxnResult,
} from "#etcd-api/proto/kv/kv-encoders.ts";
import type { EncodedMessage, Pieces } from "#etcd-api/proto/pieces.ts";
import { Code, RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { runWithReservation } from "#etcd-api/server/run-with-reservation.ts";
import type { ServerCall } from "#etcd-api/server/service.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { V3Command } from "#etcd-core/state/command.ts";
import { COMPARES_TOO_MANY_KEYS, estimatePutMs, estimateTxnMs } from "#etcd-core/state/mvcc/compare-limit.ts";
import type { OpenRange } from "#etcd-core/state/mvcc/range.ts";
import {
  KEY_BYTES,
  RESPONSE_BYTES_MAX,
  RESPONSE_TOO_LARGE,
  WHOLE_RANGE_BYTES,
} from "#etcd-core/state/mvcc/range-size.ts";
import {
  checkDeleteRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxn,
  isReadOnlyTxn,
} from "#etcd-core/state/mvcc/txn-check.ts";
import type { OpenWrite } from "#etcd-core/state/mvcc/write.ts";
import { checkProposal } from "#etcd-core/state/permissions.ts";
import { runOneAtATime } from "#lib/limits/one-at-a-time.ts";
import type { Steps } from "#lib/limits/steps.ts";
import { CompactionHold, KEYSPACE_REPLACED } from "./compaction-hold.ts";
import type { V3Context } from "./context.ts";
import { decodeBoundedTxn } from "./decode-request.ts";
import {
  addUnread,
  encodeDeletionInSteps,
  encodePutInSteps,
  encodeRangeInSteps,
  encodeTxnInSteps,
  isShortTxn,
} from "./kv-responses.ts";
import type { MethodTable } from "./method-table.ts";
import type { V3Node } from "./v3-node.ts";

type EncodedResponse = EncodedMessage | Promise<EncodedMessage>;

/**
 * The KV service, which locks and elections also call. A method whose response may be long returns it already encoded.
 */
export class Kv {
  readonly #context: V3Context;
  readonly #node: V3Node;
  readonly #isStrict = (): boolean => isVersionAtLeast(this.#node.serverVersion, "3.6");

  constructor(context: V3Context) {
    this.#context = context;
    this.#node = context.node;
  }

  addTo(table: MethodTable): void {
    const { proposer, database, maxTxnOps } = this.#context;
    table.unary(KV.method.range, (request, call) => this.range(request, call), {
      decode: decodeRangeRequest,
      isForLearners: ({ serializable }) => serializable,
      // A range reserves its memory after it has waited for the leader.
      estimate: () => 0,
    });
    table.unary(KV.method.txn, (request, call) => this.txn(request, call), {
      decode: (bytes) => decodeBoundedTxn(bytes, maxTxnOps),
      estimate: (value) => this.#estimate({ case: "requestTxn", value }),
    });
    table.unary(KV.method.put, (request, call) => this.#put(request, call), {
      decode: decodePutRequest,
      estimate: (value) =>
        value.prevKv || value.ignoreValue ? this.#estimate({ case: "requestPut", value }) : 0,
    });
    table.unary(KV.method.deleteRange, (request, call) => this.deleteRange(request, call), {
      estimate: (value) => this.#estimate({ case: "requestDeleteRange", value }),
    });
    table.unaryWithHeader(KV.method.compact, async (request, call) => {
      await proposer.propose("compaction", request, call);
      if (request.physical) await database.waitCompacted(toNumber(request.revision));
      // The header reports the revision after the compaction has finished.
      return {};
    });
  }

  range(request: RangeRequest, call: ServerCall): EncodedResponse {
    checkRangeRequest(request, this.#isStrict);
    const read = (): EncodedResponse => this.#context.timers.timeRange(() => this.#readRange(request, call));
    return this.#context.timers.timeRequest("range", () =>
      request.serializable ? read() : this.#node.linearize().then(read),
    );
  }

  /** Returns the bytes to reserve before a request runs, or 0 if the request will be rejected as too large. */
  #estimate(op: RequestOp["request"]): number {
    const bytes = this.#computeResponseBytes(op);
    return bytes > RESPONSE_BYTES_MAX ? 0 : bytes;
  }

  #put(request: PutRequest, call: ServerCall): Promise<EncodedMessage> {
    checkPutRequest(request);
    const propose = (): Promise<PutResult> =>
      runOneAtATime(call.lane, estimatePutMs(this.#node.machine.kv, request), () =>
        call.isCanceled
          ? Promise.reject(call.signal.reason as Error)
          : this.#context.proposer.propose("put", request, call),
      );
    if (!request.prevKv)
      return propose().then((put) => encodePutResult(put, this.#context.headers.fill(put.header)));
    const respond = (done: OpenWrite<PutResult>, hold: CompactionHold): EncodedResponse => {
      const header = this.#context.headers.fill(done.header);
      if (done.previous === undefined) return encodePutResult(done, header);
      return this.#buildWhenRoom(
        call,
        hold,
        { case: "responsePut", value: done },
        encodePutInSteps(done, header),
      );
    };
    return this.#write(propose, respond);
  }

  deleteRange(request: DeleteRangeRequest, call: ServerCall): EncodedResponse {
    checkDeleteRequest(request);
    if (this.#computeResponseBytes({ case: "requestDeleteRange", value: request }) > RESPONSE_BYTES_MAX)
      return this.#reject(call, { kind: "deleteRange", request }, RESPONSE_TOO_LARGE);
    const respond = (done: OpenWrite<DeleteRangeResult>, hold: CompactionHold): EncodedResponse => {
      const header = this.#context.headers.fill(done.header);
      if (done.previous === undefined) return encodeMessage(DeleteRangeResultSchema, { ...done, header });
      return this.#buildWhenRoom(
        call,
        hold,
        { case: "responseDeleteRange", value: done },
        encodeDeletionInSteps(done, header),
      );
    };
    return this.#write(() => this.#context.proposer.propose("deleteRange", request, call), respond);
  }

  txn(request: TxnRequest, call: ServerCall): EncodedResponse {
    checkTxn(request, this.#context.maxTxnOps, this.#isStrict);
    const isReadOnly = isReadOnlyTxn(request);
    const estimateMs = (): number => estimateTxnMs(this.#node.machine.kv, request, isReadOnly);
    const ms = estimateMs();
    if (ms === Number.POSITIVE_INFINITY)
      return this.#reject(call, { kind: "txn", request }, COMPARES_TOO_MANY_KEYS);
    if (this.#computeResponseBytes({ case: "requestTxn", value: request }) > RESPONSE_BYTES_MAX)
      return this.#reject(call, { kind: "txn", request }, RESPONSE_TOO_LARGE);
    if (!isReadOnly)
      return this.#write(
        () =>
          runOneAtATime(call.lane, ms, (hasWaited) => {
            // Drop a cancelled call only if it had to wait: a cancelled campaign still removes its key with a quick
            // transaction.
            if (hasWaited && call.isCanceled) return Promise.reject(call.signal.reason as Error);
            return hasWaited && estimateMs() === Number.POSITIVE_INFINITY
              ? this.#reject(call, { kind: "txn", request }, COMPARES_TOO_MANY_KEYS)
              : this.#context.proposer.propose("txn", request, call);
          }),
        (done, hold) => this.#encodeAppliedTxn(done, call, hold),
      );
    const read = (): EncodedResponse => this.#readTxn(request, call);
    return this.#context.timers.timeRequest("readonlyTxn", () =>
      isSerializable(request) ? read() : this.#node.linearize().then(read),
    );
  }

  #computeResponseBytes(op: RequestOp["request"]): number {
    return this.#node.machine.kv.startSizeEstimate().addOp(op).bytes;
  }

  /** Throws `error`, but checks permissions first, because the error reveals how large a range is. */
  async #reject(call: ServerCall, command: V3Command, error: RpcError): Promise<never> {
    const caller = await this.#context.authenticator.identifyCaller(call);
    checkProposal(this.#node.machine, caller, command);
    throw error;
  }

  /**
   * Reads the first step of a range before reserving memory, because that is cheaper than an estimate. If the client
   * has no room for the response, the range is read again later.
   */
  #readRange(request: RangeRequest, call: ServerCall): EncodedResponse {
    return andThen(this.#context.authenticator.identifyCaller(call), (caller) => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "range", request });
      const found = machine.kv.openRange(request);
      const header = this.#context.headers.fill(found.header);
      const whole = found.rest === undefined ? encodeRangeResult(found, header) : undefined;
      const bytes = whole?.length ?? this.#estimateRangeBytes(request, call);
      if (call.reservation?.take(bytes) === false) return this.#readRangeLater(request, call, bytes);
      if (whole !== undefined) return whole;
      const response = sendLongRange(found, header, call, new CompactionHold(this.#node));
      return this.#recheckAfterRead(response, caller, () => this.#readRange(request, call));
    });
  }

  #readRangeLater(request: RangeRequest, call: ServerCall, bytes: number): EncodedResponse {
    return runWithReservation(
      call,
      () => bytes,
      () => this.#readRange(request, call),
      request.key.length + request.rangeEnd.length,
    );
  }

  /**
   * Estimates the memory for a range. A range that is sent in parts needs less, because it holds only its keys'
   * revisions.
   */
  #estimateRangeBytes(request: RangeRequest, call: ServerCall): number {
    const { kv } = this.#node.machine;
    let { bytes } = kv.startSizeEstimate().addRange(request);
    if (
      bytes > WHOLE_RANGE_BYTES &&
      call.startParts !== undefined &&
      request.sortTarget !== RangeRequest_SortTarget.VALUE
    )
      bytes = WHOLE_RANGE_BYTES + kv.count(decodeKeyRange(request.key, request.rangeEnd)) * KEY_BYTES;
    return Math.min(bytes, RESPONSE_BYTES_MAX);
  }

  #readTxn(request: TxnRequest, call: ServerCall): EncodedResponse {
    const size = (): number =>
      Math.min(this.#computeResponseBytes({ case: "requestTxn", value: request }), RESPONSE_BYTES_MAX);
    const read = (caller: AuthCaller): EncodedResponse => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "txn", request });
      const response = new CompactionHold(this.#node).build(
        call,
        this.#readAndEncodeTxn(machine.kv.readTxn(request)),
      );
      return this.#recheckAfterRead(response, caller, () => this.#readTxn(request, call));
    };
    return runWithReservation(
      call,
      size,
      () => andThen(this.#context.authenticator.identifyCaller(call), read),
      0,
    );
  }

  *#readAndEncodeTxn(steps: Steps<TxnResult>): Steps<EncodedMessage> {
    const done = yield* steps;
    const header = this.#context.headers.fill(done.header);
    return isShortTxn(done) ? encodeTxnResult(done, header) : yield* encodeTxnInSteps(done, header);
  }

  #encodeAppliedTxn(done: TxnResult, call: ServerCall, hold: CompactionHold): EncodedResponse {
    const header = this.#context.headers.fill(done.header);
    return isShortTxn(done)
      ? encodeTxnResult(done, header)
      : this.#buildWhenRoom(call, hold, { case: "responseTxn", value: done }, encodeTxnInSteps(done, header));
  }

  /**
   * Proposes a write, and then reads the values for its response. Compactions are delayed from before the proposal,
   * because the very next log entry could be one.
   * @throws RpcError unknown if the write was applied but its response fails. With another code, clients might repeat
   * the write.
   */
  async #write<R>(
    propose: () => Promise<R>,
    respond: (done: R, hold: CompactionHold) => EncodedResponse,
  ): Promise<EncodedMessage> {
    const hold = new CompactionHold(this.#node);
    let done: R | undefined;
    try {
      done = await propose();
      const response = respond(done, hold);
      return response instanceof Promise ? await response : response;
    } catch (error) {
      if (done === undefined || !(error instanceof RpcError)) throw error;
      throw new RpcError(
        Code.unknown,
        `etcdserver: the request was applied, but its response could not be sent (${error.message})`,
      );
    } finally {
      hold.release();
    }
  }

  /**
   * Reads the rest of an applied write's response once the client has room. It estimates the size again, because the
   * values may have grown since the first estimate.
   */
  #buildWhenRoom(
    call: ServerCall,
    hold: CompactionHold,
    op: OpResult["response"],
    steps: Steps<Pieces>,
  ): EncodedResponse {
    const { bytes } = addUnread(hold.kv.startSizeEstimate(), op);
    if (bytes > RESPONSE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    return runWithReservation(
      call,
      () => bytes,
      () => hold.build(call, steps),
    );
  }

  /**
   * Handles changes that happened between the slices of a read: reads again if a snapshot replaced the keyspace.
   * @throws RpcError authOldRevision if users or roles changed.
   */
  #recheckAfterRead(
    response: EncodedResponse,
    { authRevision }: AuthCaller,
    readAgain: () => EncodedResponse,
  ): EncodedResponse {
    if (!(response instanceof Promise)) return response;
    return response.then(
      (bytes) => {
        if (authRevision !== 0 && authRevision !== this.#node.machine.auth.revision)
          throw RPC_ERRORS.authOldRevision;
        return bytes;
      },
      (error: unknown) => (error === KEYSPACE_REPLACED ? readAgain() : Promise.reject(error)),
    );
  }
}

/** Whether all operations are serializable reads. This is also true for a transaction without operations. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  const reads = ({ request }: RequestOp): boolean =>
    request.case === "requestRange" && request.value.serializable;
  return success.every(reads) && failure.every(reads);
}

/** Chains work onto a value that may be a promise. A plain value, the common case, costs no microtask. */
function andThen<T, R>(value: T | Promise<T>, use: (value: T) => R | Promise<R>): R | Promise<R> {
  return value instanceof Promise ? value.then((known) => use(known)) : use(value);
}

/** The size limit for a protobuf message. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;

/**
 * Serves a range that takes more than one step to read. A large range is read only as fast as the client receives it.
 * Reads the rest of a range, sends it in parts if it is large, and releases `hold`.
 * @returns The whole response, or its last part.
 * @throws RpcError, which is `KEYSPACE_REPLACED` only if nothing has been sent yet.
 */
async function sendLongRange(
  found: OpenRange,
  header: ResponseHeader,
  call: ServerCall,
  hold: CompactionHold,
): Promise<EncodedMessage> {
  const run = <T>(steps: Steps<T>): T | Promise<T> => call.lane.runInSlices(hold.guard(call, steps));
  let hasStarted = false;
  try {
    const length = call.startParts === undefined ? undefined : await run(measureValues(found));
    if (length === undefined || call.startParts === undefined)
      return await hold.build(call, encodeRangeInSteps(found, header));
    if (length > MESSAGE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
    const first = encodeMessage(RangeResultSchema, { header });
    const last = encodeMessage(RangeResultSchema, { more: found.more, count: found.count });
    call.reservation?.settle(Math.min(toNumber(found.count) * KEY_BYTES, RESPONSE_BYTES_MAX));
    hasStarted = true;
    const write = call.startParts(first.length + length + last.length);
    for (let part: Uint8Array | undefined = first; part !== undefined; part = await run(readNextPart(found)))
      await write(part);
    return last;
  } catch (error) {
    throw hasStarted && error === KEYSPACE_REPLACED
      ? new RpcError(Code.unavailable, KEYSPACE_REPLACED.message)
      : error;
  } finally {
    hold.release();
  }
}

/** Finds the keys, and returns the encoded length of their values, or undefined if the values fit into memory. */
function* measureValues(found: OpenRange): Steps<number | undefined> {
  while (found.measure === undefined && found.kvs.length === 0 && found.rest?.next().done === false) yield;
  return found.measure && (yield* found.measure);
}

function* readNextPart({ kvs, rest }: OpenRange): Steps<Uint8Array | undefined> {
  while (kvs.length === 0 && rest?.next().done === false) yield;
  return kvs.length === 0 ? undefined : encodeRangeValues(kvs.splice(0));
}
