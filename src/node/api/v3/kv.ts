/** `etcdserverpb.KV`. Source: etcd `server/etcdserver/api/v3rpc/key.go`, `server/etcdserver/v3_server.go`. */

import { deferred } from "#lib/deferred.ts";
import { SMALL_DEBT_BYTES } from "#lib/limits/slow-client-budget.ts";
import { TimeShare } from "#lib/limits/time-share.ts";
import type { Caller } from "#node/state/auth/caller.ts";
import {
  checkDeleteRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxn,
  isReadOnlyTxn,
} from "#node/state/mvcc/txn-check.ts";
import { checkProposal } from "#node/state/permissions.ts";
import type { Call } from "#wire/grpc/service.ts";
import { isAtLeast } from "#wire/proto/etcd-version.ts";
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  TxnRequest,
  TxnResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { Authenticator } from "./authenticator.ts";
import { decodeBoundedTxn } from "./bounded-txn.ts";
import { COMPARES_TOO_MANY_KEYS, comparesTooManyKeys } from "./compare-limit.ts";
import type { V3Context } from "./context.ts";
import type { DatabasePort, V3NodePort } from "./node-port.ts";
import type { Proposer } from "./proposer.ts";
import type { RequestTimers } from "./request-timers.ts";

/** A range with more keys is read in slices, so that it does not block other clients. */
const SHORT_RANGE_KEYS = 1000;
/** Long ranges that are read at the same time. Each holds all its values until it is complete, so the others wait. */
const LONG_RANGES_MAX = 4;

export interface KvOptions extends V3Context {
  /** `--max-txn-ops`. */
  readonly maxTxnOps: number;
}

/** Response headers contain at most the revision. The method table fills in the rest. */
export class Kv {
  readonly #node: V3NodePort;
  readonly #database: DatabasePort;
  readonly #authenticator: Authenticator;
  readonly #proposer: Proposer;
  readonly #timers: RequestTimers;
  readonly #maxTxnOps: number;
  /** Spreads long ranges over turns of the event loop, so that a small request does not wait for all of them. */
  readonly #share = new TimeShare();
  readonly #isStrict = (): boolean => isAtLeast(this.#node.serverVersion, "3.6");
  #longRanges = 0;
  /** Each of these reads a waiting long range again from its start. */
  readonly #waitingRanges: (() => void)[] = [];

  constructor({ node, database, authenticator, proposer, timers, maxTxnOps }: KvOptions) {
    this.#node = node;
    this.#database = database;
    this.#authenticator = authenticator;
    this.#proposer = proposer;
    this.#timers = timers;
    this.#maxTxnOps = maxTxnOps;
  }

  /** @param encode Encodes the response. For a long range this is expensive, so it runs within the time share. */
  range<T>(request: RangeRequest, call: Call, encode: (found: RangeResponse) => T): T | Promise<T> {
    checkRangeRequest(request, this.#isStrict);
    const read = (): T | Promise<T> => this.#timers.range(() => this.#readRange(request, call, encode));
    return this.#timers.request("range", () =>
      request.serializable ? read() : this.#node.linearize().then(read),
    );
  }

  put(request: PutRequest, call: Call): Promise<PutResponse> {
    checkPutRequest(request);
    return this.#proposer.propose("put", request, call);
  }

  deleteRange(request: DeleteRangeRequest, call: Call): Promise<DeleteRangeResponse> {
    checkDeleteRequest(request);
    return this.#proposer.propose("deleteRange", request, call);
  }

  decodeTxn(bytes: Uint8Array): TxnRequest {
    return decodeBoundedTxn(bytes, this.#maxTxnOps);
  }

  txn<T>(request: TxnRequest, call: Call, encode: (done: TxnResponse) => T): T | Promise<T> {
    checkTxn(request, this.#maxTxnOps, this.#isStrict);
    if (comparesTooManyKeys(this.#node.machine.kv, request)) {
      // Permissions are checked first, because the refusal reveals how many keys a range has.
      return andThen(this.#authenticator.callerOf(call), (caller) => {
        checkProposal(this.#node.machine, caller, { kind: "txn", request });
        throw COMPARES_TOO_MANY_KEYS;
      });
    }
    if (!isReadOnlyTxn(request)) return this.#proposer.propose("txn", request, call).then(encode);
    const read = (): T | Promise<T> => this.#readTxn(request, call, encode);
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

  /** @param hasTime The read runs within the time share already. */
  #readRange<T>(
    request: RangeRequest,
    call: Call,
    encode: (found: RangeResponse) => T,
    hasTime = false,
  ): T | Promise<T> {
    const read = (caller: Caller): T | Promise<T> => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "range", request });
      if (isShort(request)) return encode(machine.kv.range(request));
      if (hasTime || this.#longRanges < LONG_RANGES_MAX)
        return this.#readSlices(request, caller, call, encode);
      return deferred(
        (run) => this.#share.whenTime(run),
        () => this.#readRange(request, call, encode, true),
      );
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

  /** Returns synchronously if the range fits into the first slice. */
  #readSlices<T>(
    request: RangeRequest,
    caller: Caller,
    call: Call,
    encode: (found: RangeResponse) => T,
  ): T | Promise<T> {
    const { kv } = this.#node.machine;
    const slices = kv.rangeInSlices(request);
    const first = slices.next();
    if (first.done === true) return encode(first.value);
    const restart = (): T | Promise<T> => this.#readRange(request, call, encode, true);
    if (this.#longRanges >= LONG_RANGES_MAX) {
      slices.return(EMPTY_RESPONSE);
      return deferred((run) => this.#waitingRanges.push(run), restart);
    }
    this.#longRanges++;
    return new Promise((resolve, reject) => {
      const readNextSlice = (): void => {
        try {
          if (call.isCanceled || this.#node.machine.kv !== kv) {
            // A snapshot that has replaced the keyspace is newer, so the range may be read from it.
            slices.return(EMPTY_RESPONSE);
            resolve(call.isCanceled ? encode(EMPTY_RESPONSE) : restart());
          } else {
            const step = slices.next();
            if (step.done !== true) {
              this.#share.whenTime(readNextSlice);
              return;
            }
            this.#checkUnchanged(caller);
            this.#share.endTurn();
            resolve(encode(step.value));
          }
        } catch (error) {
          reject(error);
        }
        this.#longRanges--;
        this.#resumeWaitingRanges();
      };
      this.#share.whenTime(readNextSlice);
    });
  }

  /** Continues until no slot is free, because a resumed range may be cancelled or may wait for its client. */
  #resumeWaitingRanges(): void {
    if (this.#waitingRanges.length === 0) return;
    this.#share.whenTime(() => {
      if (this.#longRanges >= LONG_RANGES_MAX) return;
      this.#waitingRanges.shift()?.();
      this.#resumeWaitingRanges();
    });
  }

  #readTxn<T>(request: TxnRequest, call: Call, encode: (done: TxnResponse) => T): T | Promise<T> {
    return this.#read(call, (caller) => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "txn", request });
      return encode(machine.kv.readTxn(request));
    });
  }

  /** Permissions may have changed between slices. @throws RpcError authOldRevision */
  #checkUnchanged({ authRevision }: Caller): void {
    if (authRevision !== 0 && authRevision !== this.#node.machine.auth.revision)
      throw RPC_ERRORS.authOldRevision;
  }
}

const EMPTY_RESPONSE: RangeResponse = { header: undefined, kvs: [], more: false, count: 0 };

/** Whether the request is for a count, a single key, or a few keys in index order. */
function isShort(request: RangeRequest): boolean {
  if (request.rangeEnd.length === 0 || request.countOnly) return true;
  if (request.limit <= 0 || request.limit > SHORT_RANGE_KEYS) return false;
  const isPlain = request.sortOrder === 0 && request.sortTarget === 0;
  const isModFiltered = request.minModRevision !== 0 || request.maxModRevision !== 0;
  return isPlain && !isModFiltered && request.minCreateRevision === 0 && request.maxCreateRevision === 0;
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
