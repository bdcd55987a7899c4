/** `etcdserverpb.KV`. Source: etcd `server/etcdserver/api/v3rpc/key.go`, `server/etcdserver/v3_server.go`. */

import { deferred } from "../../../lib/deferred.ts";
import { andThen } from "../../../lib/maybe-async.ts";
import { TimeShare } from "../../../lib/time-share.ts";
import type { Call } from "../../../wire/grpc/service.ts";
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
} from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import type { Caller } from "../../state/auth/caller.ts";
import {
  checkDeleteRequest,
  checkPutRequest,
  checkRangeRequest,
  checkTxn,
  isReadOnlyTxn,
} from "../../state/mvcc/txn-check.ts";
import { checkProposal } from "../../state/permissions.ts";
import type { Callers } from "./authenticator.ts";
import { decodeBoundedTxn } from "./bounded-txn.ts";
import { COMPARES_TOO_MANY_KEYS, comparesTooManyKeys } from "./compare-limit.ts";
import type { DatabasePort, V3NodePort } from "./node-port.ts";
import type { Proposer } from "./proposer.ts";

/** A range of more keys than this may take longer than others should have to wait: it is read in slices. */
const SHORT_RANGE_KEYS = 1000;
/** Long ranges that are read at the same time. Each holds all its values until it is complete, so the others wait. */
const LONG_RANGES_MAX = 4;

export interface KvOptions {
  readonly node: V3NodePort;
  readonly database: DatabasePort;
  readonly callers: Callers;
  readonly proposer: Proposer;
  /** `--max-txn-ops`. */
  readonly maxTxnOps: number;
}

/** Headers of the answers have at most the revision. */
export class Kv {
  readonly #node: V3NodePort;
  readonly #database: DatabasePort;
  readonly #callers: Callers;
  readonly #proposer: Proposer;
  readonly #maxTxnOps: number;
  /** For long ranges: who waits for little waits for one answer, not for all that were asked for together. */
  readonly #share = new TimeShare();
  #longRanges = 0;
  /** Each of these reads a waiting long range again from its start. */
  readonly #waitingRanges: (() => void)[] = [];

  constructor({ node, database, callers, proposer, maxTxnOps }: KvOptions) {
    this.#node = node;
    this.#database = database;
    this.#callers = callers;
    this.#proposer = proposer;
    this.#maxTxnOps = maxTxnOps;
  }

  /** @param answer Is given what was found. Of a long range that takes time, too, so it is done within its share. */
  range<T>(request: RangeRequest, call: Call, answer: (found: RangeResponse) => T): T | Promise<T> {
    checkRangeRequest(request);
    if (request.serializable) return this.#readRange(request, call, answer);
    return this.#node.linearize().then(() => this.#readRange(request, call, answer));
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

  txn<T>(request: TxnRequest, call: Call, answer: (done: TxnResponse) => T): T | Promise<T> {
    checkTxn(request, this.#maxTxnOps);
    if (comparesTooManyKeys(this.#node.machine.kv, request)) {
      // Permissions are checked first, because the refusal reveals how many keys a range has.
      return andThen(this.#callers.of(call), (caller) => {
        checkProposal(this.#node.machine, caller, { kind: "txn", request });
        throw COMPARES_TOO_MANY_KEYS;
      });
    }
    if (!isReadOnlyTxn(request)) return this.#proposer.propose("txn", request, call).then(answer);
    if (isSerializable(request)) return this.#readTxn(request, call, answer);
    return this.#node.linearize().then(() => this.#readTxn(request, call, answer));
  }

  async compact(request: CompactionRequest, call: Call): Promise<CompactionResponse> {
    const { header } = await this.#proposer.propose("compaction", request, call);
    if (request.physical) await this.#database.waitCompacted(request.revision);
    // The revision at the end of it, not of its start.
    return { header: header && { ...header, revision: 0 } };
  }

  /** Runs a read once its caller is known and the client has room for the response. */
  #read<T>(call: Call, read: (caller: Caller) => T | Promise<T>): T | Promise<T> {
    const { flow } = call;
    return andThen(this.#callers.of(call), (caller) =>
      flow === undefined ? read(caller) : flow.whenRoom(() => read(caller)),
    );
  }

  /** @param hasTime The read runs within the time share already. */
  #readRange<T>(
    request: RangeRequest,
    call: Call,
    answer: (found: RangeResponse) => T,
    hasTime = false,
  ): T | Promise<T> {
    return this.#read(call, (caller) => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "range", request });
      if (isShort(request)) return answer(machine.kv.range(request));
      if (hasTime || this.#longRanges < LONG_RANGES_MAX)
        return this.#readSlices(request, caller, call, answer);
      return deferred(
        (run) => this.#share.whenTime(run),
        () => this.#readRange(request, call, answer, true),
      );
    });
  }

  /** Without a wait, if the first slice is all. */
  #readSlices<T>(
    request: RangeRequest,
    caller: Caller,
    call: Call,
    answer: (found: RangeResponse) => T,
  ): T | Promise<T> {
    const { kv } = this.#node.machine;
    const slices = kv.rangeInSlices(request);
    const first = slices.next();
    if (first.done === true) return answer(first.value);
    const restart = (): T | Promise<T> => this.#readRange(request, call, answer, true);
    if (this.#longRanges >= LONG_RANGES_MAX) {
      slices.return(NOBODY_READS);
      return deferred((run) => this.#waitingRanges.push(run), restart);
    }
    this.#longRanges++;
    return new Promise((resolve, reject) => {
      const goOn = (): void => {
        try {
          if (call.isCanceled || this.#node.machine.kv !== kv) {
            // A snapshot that has replaced the keyspace is newer, so the range may be read from it.
            slices.return(NOBODY_READS);
            resolve(call.isCanceled ? answer(NOBODY_READS) : restart());
          } else {
            const step = slices.next();
            if (step.done !== true) {
              this.#share.whenTime(goOn);
              return;
            }
            this.#checkUnchanged(caller);
            this.#share.endTurn();
            resolve(answer(step.value));
          }
        } catch (error) {
          reject(error);
        }
        this.#longRanges--;
        this.#resumeWaitingRanges();
      };
      this.#share.whenTime(goOn);
    });
  }

  /** Continues until no place is free, because a resumed range may be cancelled or may wait for its client. */
  #resumeWaitingRanges(): void {
    if (this.#waitingRanges.length === 0) return;
    this.#share.whenTime(() => {
      if (this.#longRanges >= LONG_RANGES_MAX) return;
      this.#waitingRanges.shift()?.();
      this.#resumeWaitingRanges();
    });
  }

  #readTxn<T>(request: TxnRequest, call: Call, answer: (done: TxnResponse) => T): T | Promise<T> {
    return this.#read(call, (caller) => {
      const { machine } = this.#node;
      if (machine.auth.isEnabled) checkProposal(machine, caller, { kind: "txn", request });
      return answer(machine.kv.readTxn(request));
    });
  }

  /** Who may read what may have changed while it was read. @throws RpcError authOldRevision */
  #checkUnchanged({ authRevision }: Caller): void {
    if (authRevision !== 0 && authRevision !== this.#node.machine.auth.revision)
      throw RPC_ERRORS.authOldRevision;
  }
}

const NOBODY_READS: RangeResponse = { header: undefined, kvs: [], more: false, count: 0 };

/** One key, or a few in the order of the index. */
function isShort(request: RangeRequest): boolean {
  if (request.rangeEnd.length === 0 || request.countOnly) return true;
  if (request.limit <= 0 || request.limit > SHORT_RANGE_KEYS) return false;
  const isPlain = request.sortOrder === 0 && request.sortTarget === 0;
  const isModFiltered = request.minModRevision !== 0 || request.maxModRevision !== 0;
  return isPlain && !isModFiltered && request.minCreateRevision === 0 && request.maxCreateRevision === 0;
}

/** One without operations is, too. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  const reads = ({ requestRange }: RequestOp): boolean => requestRange?.serializable === true;
  return success.every(reads) && failure.every(reads);
}
