/** Estimates from the index how much memory a response needs, without reading a value. Pure. */

import { create } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import {
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  RangeRequestSchema,
  type RequestOp,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { ALL_CHANGES, type KeyHistory, type RevisionView } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";

/** The largest response that is built in memory. */
export const RESPONSE_BYTES_MAX: number = 64 * 2 ** 20;
/** A range response above this size is sent in parts, as its values are read. */
export const WHOLE_RANGE_BYTES: number = 8 * 2 ** 20;
export const RESPONSE_TOO_LARGE: RpcError = new RpcError(
  Code.resourceExhausted,
  `etcdserver: the response needs more than ${RESPONSE_BYTES_MAX / 2 ** 20} MiB of memory; read the keys in pages, with a limit`,
);

/** An estimate visits this many keys at most, which takes less than a millisecond. */
const VISITS_MAX = 20_000;
/**
 * The memory that a key needs on top of its stored bytes, and the memory for one condition or operation of a
 * transaction.
 */
export const KEY_BYTES = 32;
const OP_BYTES = 2048;

/** Adds up the parts of one response. */
export class ResponseSize {
  readonly #store: KeyStore;
  #bytes = 0;
  #visitsLeft = VISITS_MAX;

  constructor(store: KeyStore) {
    this.#store = store;
  }

  /**
   * The estimate so far. If there were too many keys to visit them all, it is at least `RESPONSE_BYTES_MAX`, and only
   * exceeds that limit if the visited keys do.
   */
  get bytes(): number {
    return this.#visitsLeft > 0 ? this.#bytes : Math.max(this.#bytes, RESPONSE_BYTES_MAX);
  }

  /** Adds one operation. A put with `ignoreValue` counts like a read, because the member copies the old value. */
  addOp(op: RequestOp["request"]): this {
    if (op.case === "requestRange") this.addRange(op.value);
    else if (op.case === "requestDeleteRange" && op.value.prevKv) {
      const { key, rangeEnd } = op.value;
      this.addRange(create(RangeRequestSchema, { key, rangeEnd }));
    } else if (op.case === "requestPut" && (op.value.prevKv || op.value.ignoreValue))
      this.addRange(create(RangeRequestSchema, { key: op.value.key }));
    else if (op.case === "requestTxn") {
      const { compare, success, failure } = op.value;
      // The conditions may have another result by the time the transaction is applied, so count the larger branch.
      const before = this.#bytes + (compare.length + success.length + failure.length) * OP_BYTES;
      this.#bytes = before;
      for (const { request } of success) this.addOp(request);
      const afterSuccess = this.#bytes;
      this.#bytes = before;
      for (const { request } of failure) this.addOp(request);
      this.#bytes = Math.max(this.#bytes, afterSuccess);
    }
    return this;
  }

  addRange(request: RangeRequest, view?: RevisionView): this {
    if (request.countOnly || this.#visitsLeft <= 0 || this.#bytes > RESPONSE_BYTES_MAX) return this;
    const { index, visibleRevision: visible } = this.#store;
    const { sortOrder, sortTarget, minModRevision, maxModRevision } = request;
    const limit = toNumber(request.limit);
    const { start, end, isSingle } = decodeKeyRange(request.key, request.rangeEnd);
    const revision = view?.revision ?? (request.revision > 0 ? toNumber(request.revision) : visible);
    const isPlain =
      sortTarget === RangeRequest_SortTarget.KEY && sortOrder !== RangeRequest_SortOrder.DESCEND;
    const isFirstKeys = isPlain && request.minCreateRevision === 0n && request.maxCreateRevision === 0n;
    const holdsAll = sortTarget === RangeRequest_SortTarget.VALUE;
    let keys = 0;
    let sum = 0;
    let largest = 0;
    const visit = (history: KeyHistory): boolean => {
      const at = history.findLivePosition(revision, view?.changes ?? ALL_CHANGES);
      const main = at === -1 ? -1 : history.mainAt(at);
      if (at !== -1 && main >= minModRevision && (maxModRevision === 0n || main <= maxModRevision)) {
        const bytes = request.keysOnly && !holdsAll ? history.key.length + KEY_BYTES : history.bytesAt(at);
        keys += 1;
        sum += bytes;
        largest = Math.max(largest, bytes);
      }
      this.#visitsLeft -= 1;
      return this.#visitsLeft > 0 && !(isFirstKeys && keys === limit && limit > 0);
    };
    const single = isSingle ? index.get(start) : undefined;
    if (single !== undefined) visit(single);
    else if (!isSingle) index.visit(start, end, visit);
    this.#bytes += keys * KEY_BYTES + (limit > 0 && !holdsAll ? Math.min(sum, limit * largest) : sum);
    return this;
  }
}
