/** `etcdserverpb.KV`. Source: etcd `server/etcdserver/api/v3rpc/key.go`, `server/etcdserver/v3_server.go`. */

import { SMALL_DEBT_BYTES } from "#lib/limits/slow-client-budget.ts";
import type { Steps } from "#lib/limits/steps.ts";
import type { Caller } from "#node/state/auth/caller.ts";
import type { KeySpace } from "#node/state/mvcc/key-space.ts";
import {
  checkDeleteRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxn,
  isReadOnlyTxn,
} from "#node/state/mvcc/txn-check.ts";
import type { OpenDeletion } from "#node/state/mvcc/write.ts";
import { checkProposal } from "#node/state/permissions.ts";
import type { Call } from "#wire/grpc/service.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  encodeDeleteRangeResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import { joined, type Pieces } from "#wire/proto/pieces.ts";
import { Code, RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import type { Authenticator } from "./authenticator.ts";
import { decodeBoundedTxn } from "./bounded-txn.ts";
import { COMPARES_TOO_MANY_KEYS, comparesTooManyKeys } from "./compare-limit.ts";
import type { V3Context } from "./context.ts";
import { deletionPieces, isShortTxn, rangePieces, txnPieces } from "./kv-responses.ts";
import type { DatabasePort, V3NodePort } from "./node-port.ts";
import type { Proposer } from "./proposer.ts";
import type { RequestTimers } from "./request-timers.ts";
import type { ResponseHeaders } from "./response-headers.ts";

/** A read starts again after this error, because the new keyspace is more recent. */
const REPLACED = new RpcError(
  Code.aborted,
  "etcdserver: a snapshot replaced the keyspace while the response was read; the request's writes were applied",
);

type Answer = Uint8Array | Promise<Uint8Array>;

export interface KvOptions extends V3Context {
  /** `--max-txn-ops`. */
  readonly maxTxnOps: number;
}

/** Methods whose response may be long encode it themselves. For the others, the method table completes the header. */
export class Kv {
  readonly #node: V3NodePort;
  readonly #database: DatabasePort;
  readonly #authenticator: Authenticator;
  readonly #proposer: Proposer;
  readonly #timers: RequestTimers;
  readonly #maxTxnOps: number;
  readonly #headers: ResponseHeaders;
  readonly #isStrict = (): boolean => isAtLeast(this.#node.serverVersion, "3.6");

  constructor({ node, database, authenticator, proposer, timers, headers, maxTxnOps }: KvOptions) {
    this.#headers = headers;
    this.#node = node;
    this.#database = database;
    this.#authenticator = authenticator;
    this.#proposer = proposer;
    this.#timers = timers;
    this.#maxTxnOps = maxTxnOps;
  }

  range(request: RangeRequest, call: Call): Answer {
    checkRangeRequest(request, this.#isStrict);
    const read = (): Answer => this.#timers.range(() => this.#readRange(request, call));
    return this.#timers.request("range", () =>
      request.serializable ? read() : this.#node.linearize().then(read),
    );
  }

  put(request: PutRequest, call: Call): Promise<PutResponse> {
    checkPutRequest(request);
    return this.#proposer.propose("put", request, call);
  }

  deleteRange(request: DeleteRangeRequest, call: Call): Answer {
    checkDeleteRequest(request);
    const respond = (done: OpenDeletion, kv: KeySpace): Answer => {
      const header = this.#headers.filled(done.header);
      if (done.previous === undefined) return encodeDeleteRangeResponse({ ...done, header });
      return this.#inSlices(call, kv, deletionPieces(done, header));
    };
    return this.#write(() => this.#proposer.propose("deleteRange", request, call), respond);
  }

  decodeTxn(bytes: Uint8Array): TxnRequest {
    return decodeBoundedTxn(bytes, this.#maxTxnOps);
  }

  txn(request: TxnRequest, call: Call): Answer {
    checkTxn(request, this.#maxTxnOps, this.#isStrict);
    const isReadOnly = isReadOnlyTxn(request);
    if (comparesTooManyKeys(this.#node.machine.kv, request, isReadOnly)) {
      // Permissions are checked first, because the refusal reveals how many keys a range has.
      return andThen(this.#authenticator.callerOf(call), (caller) => {
        checkProposal(this.#node.machine, caller, { kind: "txn", request });
        throw COMPARES_TOO_MANY_KEYS;
      });
    }
    if (!isReadOnly)
      return this.#write(
        () => this.#proposer.propose("txn", request, call),
        (done, kv) => this.#txnAnswer(done, call, kv),
      );
    const read = (): Answer => this.#readTxn(request, call);
    return this.#timers.request("readonlyTxn", () =>
      isSerializable(request) ? read() : this.#node.linearize().then(read),
    );
  }

  async compact(request: CompactionRequest, call: Call): Promise<CompactionResponse> {
    const { header } = await this.#proposer.propose("compaction", request, call);
    if (request.physical) await this.#database.waitCompacted(request.revision);
    // Revision 0 makes the header report the revision after the compaction has finished.
    return { header: header && { ...header, revision: 0 } };
  }

  /** Runs a read once its caller is known and the client has room for the response. */
  #read<T>(call: Call, read: (caller: Caller) => T | Promise<T>, isSmall?: () => boolean): T | Promise<T> {
    const { flow } = call;
    return andThen(this.#authenticator.callerOf(call), (caller) =>
      flow === undefined ? read(caller) : flow.whenRoom(() => read(caller), isSmall),
    );
  }

  #readRange(request: RangeRequest, call: Call): Answer {
    const read = (caller: Caller): Answer => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "range", request });
      const found = machine.kv.openRange(request);
      const header = this.#headers.filled(found.header);
      if (found.rest === undefined) return encodeRangeResponse({ ...found, header });
      const answer = this.#inSlices(call, machine.kv, rangePieces(found, header));
      return this.#checked(answer, caller, () => this.#readRange(request, call));
    };
    return this.#read(call, read, () => this.#isSmall(request));
  }

  /** Whether the request is for a count, or for the current version of one key with a short value. */
  #isSmall(request: RangeRequest): boolean {
    if (request.countOnly) return true;
    if (request.rangeEnd.length > 0 || request.revision > 0) return false;
    const { kvs } = this.#node.machine.kv.range(request);
    return kvs.every((kv) => ("encoded" in kv ? kv.encoded : kv.value).length < SMALL_DEBT_BYTES);
  }

  #readTxn(request: TxnRequest, call: Call): Answer {
    return this.#read(call, (caller) => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "txn", request });
      const answer = this.#inSlices(call, machine.kv, this.#txnSteps(machine.kv.readTxn(request)));
      return this.#checked(answer, caller, () => this.#readTxn(request, call));
    });
  }

  *#txnSteps(steps: Steps<TxnResponse>): Steps<Uint8Array | Pieces> {
    const done = yield* steps;
    const header = this.#headers.filled(done.header);
    return isShortTxn(done) ? encodeTxnResponse({ ...done, header }) : yield* txnPieces(done, header);
  }

  #txnAnswer(done: TxnResponse, call: Call, kv: KeySpace): Answer {
    const header = this.#headers.filled(done.header);
    return isShortTxn(done)
      ? encodeTxnResponse({ ...done, header })
      : this.#inSlices(call, kv, txnPieces(done, header));
  }

  /** Proposes a write whose response is read afterwards. A compaction may be the very next entry, so it has to wait. */
  async #write<R>(
    propose: () => Promise<R>,
    respond: (done: R, kv: KeySpace) => Answer,
  ): Promise<Uint8Array> {
    const { kv } = this.#node.machine;
    const release = kv.hold();
    try {
      const answer = respond(await propose(), kv);
      return answer instanceof Promise ? await answer : answer;
    } finally {
      release();
    }
  }

  /** Builds a response from `kv` in the caller's lane. */
  #inSlices(call: Call, kv: KeySpace, steps: Steps<Uint8Array | Pieces>): Answer {
    const node = this.#node;
    const release = kv.hold();
    function* guarded(): Steps<Uint8Array> {
      try {
        for (;;) {
          if (call.isCanceled) throw call.signal.reason;
          if (node.machine.kv !== kv) throw REPLACED;
          const step = steps.next();
          if (step.done === true) return yield* joined(step.value);
          yield;
        }
      } finally {
        release();
      }
    }
    return call.lane.inSlices(guarded());
  }

  /** Handles the changes that may happen between the slices of a read. @throws RpcError authOldRevision */
  #checked(answer: Answer, { authRevision }: Caller, readAgain: () => Answer): Answer {
    if (!(answer instanceof Promise)) return answer;
    return answer.then(
      (bytes) => {
        if (authRevision !== 0 && authRevision !== this.#node.machine.auth.revision)
          throw RPC_ERRORS.authOldRevision;
        return bytes;
      },
      (error: unknown) => (error === REPLACED ? readAgain() : Promise.reject(error)),
    );
  }
}

/** A transaction without operations is also serializable. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  const reads = ({ requestRange }: RequestOp): boolean => requestRange?.serializable === true;
  return success.every(reads) && failure.every(reads);
}

/** Chains work onto a value that may be a promise. A plain value, the common case, costs no microtask. */
function andThen<T, R>(value: T | Promise<T>, use: (value: T) => R | Promise<R>): R | Promise<R> {
  return value instanceof Promise ? value.then((known) => use(known)) : use(value);
}
