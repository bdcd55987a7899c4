/**
 * Reads a range in key order, one bounded part at a time. Between parts it holds only its position, so a slow reader
 * delays no compaction. Pure.
 */

import { create } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { type RangeResult, RangeResultSchema } from "#etcd-api/proto/gen/results_pb.ts";
import type { RangeRequest } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange } from "#etcd-api/proto/key-range.ts";
import type { KeyStore } from "./key-store.ts";
import { toResponseKv } from "./range.ts";

/** The number of values in the first part. Each later part may be twice as long as the one before, as in etcd. */
const FIRST_VALUES = 10;
/** A part ends at any of these limits: keys visited, bytes read and values read. */
const PART_KEYS = 10_000;
/** A soft limit: a part ends once its stored values have reached this size. */
export const PART_BYTES: number = 1024 * 1024;
const PART_VALUES = 1000;

export class RangeCursor {
  readonly #request: RangeRequest;
  readonly #end: string | undefined;
  /** The number of keys to return. Further keys are only counted. */
  readonly #wanted: number;
  #start: string;
  #valuesMax = FIRST_VALUES;
  #count = 0;
  /** The store's revision at the first part. */
  #current: number | undefined;

  constructor(request: RangeRequest) {
    const { start, end, isSingle } = decodeKeyRange(request.key, request.rangeEnd);
    this.#request = request;
    this.#start = start;
    this.#end = isSingle ? `${start}\0` : end;
    const limit = request.limit > 0 ? toNumber(request.limit) : Number.POSITIVE_INFINITY;
    this.#wanted = request.countOnly ? 0 : limit;
  }

  /**
   * Returns the next part, which may be empty. Only the last part has a header, `more` and `count`.
   * @throws RpcError futureRevision, compacted
   */
  next(store: KeyStore): RangeResult {
    const request = this.#request;
    this.#current ??= store.visibleRevision;
    const current = this.#current;
    const revision = store.resolveRevision(request.revision > 0 ? toNumber(request.revision) : current);
    const kvs: Uint8Array[] = [];
    const part = { keys: 0, bytes: 0, isFull: false };
    store.counts.ranges += 1;
    store.index.visit(this.#start, this.#end, (history) => {
      const at = history.findLivePosition(revision);
      const isWanted = at !== -1 && this.#count < this.#wanted;
      const hasRoom = kvs.length < this.#valuesMax && part.bytes < PART_BYTES;
      this.#start = history.key;
      part.isFull = part.keys === PART_KEYS || (isWanted && !hasRoom);
      part.keys += 1;
      if (part.isFull) return false;
      if (at !== -1) this.#count += 1;
      if (!isWanted) return true;
      const stored = store.readStored(history.mainAt(at), history.subAt(at));
      part.bytes += stored.length;
      kvs.push(toResponseKv(stored, request));
      return true;
    });
    this.#valuesMax = Math.min(2 * this.#valuesMax, PART_VALUES);
    if (part.isFull) return create(RangeResultSchema, { kvs });
    const more = !request.countOnly && this.#count > this.#wanted;
    return create(RangeResultSchema, {
      header: { revision: BigInt(current) },
      kvs,
      more,
      count: BigInt(this.#count),
    });
  }
}
