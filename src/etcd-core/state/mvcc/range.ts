/**
 * Executes a RangeRequest. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Range), `server/mvcc/kvstore_txn.go` (rangeKeys).
 */

import { create } from "@bufbuild/protobuf";
import { toNumber } from "#etcd-api/proto/codec.ts";
import { type KeyValue, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { type RangeResult } from "#etcd-api/proto/gen/results_pb.ts";
import {
  type RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeKeyRange, type KeyRange } from "#etcd-api/proto/key-range.ts";
import { decodeKeyFields, decodeKeyValue } from "#etcd-api/proto/kv/kv-decoders.ts";
import { encodeKeyFields } from "#etcd-api/proto/kv/kv-encoders.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { getFieldSize } from "#etcd-api/proto/wire.ts";
import type { SizedRevision } from "#etcd-core/storage/backend.ts";
import { STEP_BYTES, type StepMeter, type Steps, sortInSteps } from "#lib/limits/steps.ts";
import { ALL_CHANGES, type KeyHistory, type RevisionView } from "./key-history.ts";
import { type KeyStore, READ_BYTES } from "./key-store.ts";
import { KEY_BYTES, RESPONSE_BYTES_MAX, RESPONSE_TOO_LARGE, WHOLE_RANGE_BYTES } from "./range-size.ts";
import { createEmptyRange } from "./results.ts";

/** Like `READ_BYTES`, for a value that is read together with others, and for a key that the index alone describes. */
const BATCHED_READ_BYTES = 768;
const ENCODE_BYTES = 128;

/** The response to a range, which may be incomplete. */
export interface OpenRange extends RangeResult {
  /**
   * The steps that complete the response. Each step appends to `kvs`, which the caller may empty between steps, and the
   * last step sets `more` and `count`. Later writes do not change the result, but the caller must hold off compaction
   * (`KeySpace.hold`).
   */
  rest?: Steps<void>;
  /** The request and its view. Set together with `rest`, so that the caller can estimate the memory that it needs. */
  source?: readonly [RangeRequest, RevisionView];
  /**
   * Computes the encoded length of the values. If they are too large to be held at once, this is set before the first
   * value is read.
   */
  measure?: Steps<number>;
}

/** @throws RpcError invalidSortOption for an unknown target, which would crash etcd. */
export function checkSort({ sortTarget }: RangeRequest): void {
  if (sortTarget < RangeRequest_SortTarget.KEY || sortTarget > RangeRequest_SortTarget.VALUE)
    throw RPC_ERRORS.invalidSortOption;
}

/**
 * Reads as much of a range as fits into the current step of `meter`.
 * @throws RpcError invalidSortOption, futureRevision, compacted
 */
export function openRange(
  store: KeyStore,
  request: RangeRequest,
  meter: StepMeter,
  now: RevisionView = store.currentView,
): OpenRange {
  checkSort(request);
  const revision = toNumber(request.revision);
  const isPast = revision > 0 && revision !== now.revision;
  const view = isPast ? { revision: store.resolveRevision(revision), changes: ALL_CHANGES } : now;
  const range = decodeKeyRange(request.key, request.rangeEnd);
  const found: OpenRange = createEmptyRange(now.revision);
  if (range.isSingle && !meter.isFull && !isFiltered(request)) {
    // The fast path for the most common request.
    const history = store.index.get(range.start);
    const at = history?.findLivePosition(view.revision, view.changes) ?? -1;
    if (history === undefined || at === -1) return found;
    if (!request.countOnly) meter.add(READ_BYTES + history.bytesAt(at));
    if (!meter.isFull) {
      found.count = 1n;
      if (!request.countOnly)
        found.kvs.push(toResponseKv(store.readStored(history.mainAt(at), history.subAt(at)), request));
      return found;
    }
  }
  const rest = readRange(store, request, range, view, meter, found);
  if (!meter.isFull && rest.next().done === true) return found;
  // Use up the step, so that the later ranges of a transaction are deferred too.
  meter.add(STEP_BYTES);
  found.rest = rest;
  found.source = [request, view];
  return found;
}

function* readRange(
  store: KeyStore,
  request: RangeRequest,
  range: KeyRange,
  view: RevisionView,
  meter: StepMeter,
  found: OpenRange,
): Steps<void> {
  const { sortTarget, sortOrder } = request;
  const limit = toNumber(request.limit);
  const hasFilters = isFiltered(request);
  const isDescending = sortOrder === RangeRequest_SortOrder.DESCEND;
  // A sort target other than the key implies ascending order.
  const isSorted =
    isDescending ||
    (sortTarget !== RangeRequest_SortTarget.KEY &&
      sortOrder <= RangeRequest_SortOrder.ASCEND &&
      sortOrder >= 0);
  // Read one key beyond the limit to determine `more`. Without an explicit order, etcd sorts only these keys.
  const isLimited =
    sortOrder === RangeRequest_SortOrder.NONE || (sortOrder === RangeRequest_SortOrder.ASCEND && !isSorted);
  const wanted = limit > 0 && isLimited && !hasFilters ? limit + 1 : Number.POSITIVE_INFINITY;
  /** Parallel lists: the revision and size of each key, and the value to sort it by. */
  const mains: number[] = [];
  const subs: number[] = [];
  const sizes: number[] = [];
  /** Only filled if the index alone can answer. */
  const histories: KeyHistory[] = [];
  let bytes = 0;
  let count = 0;
  const ranks: (number | Uint8Array)[] = [];
  const needsCreated = request.minCreateRevision !== 0n || request.maxCreateRevision !== 0n;
  const isRanked = isSorted && sortTarget !== RangeRequest_SortTarget.KEY;
  const needsFields = needsCreated || (isRanked && sortTarget !== RangeRequest_SortTarget.MOD);
  const needsValue = isRanked && sortTarget === RangeRequest_SortTarget.VALUE;
  const usesIndex = request.keysOnly && !needsValue;
  if (!request.countOnly)
    yield* store.walk(range, view, meter, (history, at) => {
      count += 1;
      const kv = needsFields ? readFields(store, history, at, needsValue, meter) : undefined;
      const main = history.mainAt(at);
      if (hasFilters && !passesRevisionFilters(main, kv?.createRevision ?? 0n, request)) return true;
      mains.push(main);
      subs.push(history.subAt(at));
      sizes.push(history.bytesAt(at));
      if (usesIndex) histories.push(history);
      bytes += usesIndex ? history.key.length + KEY_BYTES : history.bytesAt(at);
      if (needsValue && bytes > RESPONSE_BYTES_MAX) throw RESPONSE_TOO_LARGE;
      if (isRanked) ranks.push(kv === undefined ? main : getRank(kv, sortTarget));
      return count < wanted;
    });
  if (request.countOnly || count === wanted) count = yield* store.count(range, view, meter);
  found.count = BigInt(count);
  const order = isRanked ? yield* sortPositions(ranks, isDescending ? -1 : 1, meter) : undefined;
  found.more = limit > 0 && mains.length > limit;
  const length = found.more ? limit : mains.length;
  const getPosition = (slot: number): number =>
    order?.[slot] ?? (isDescending ? mains.length - 1 - slot : slot);
  const isLarge = bytes > WHOLE_RANGE_BYTES;
  if (isLarge) found.measure = measure();
  // The values of a large range would not stay in the cache anyway, so those of each step are read together.
  const isBatched = isLarge && !request.keysOnly;
  const batch: SizedRevision[] = [];
  for (let slot = 0; slot < length; slot += 1) {
    const at = getPosition(slot);
    // If a value would fill the step, yield before reading it, so that an unfinished range never holds a large value.
    if (meter.shouldYield(getCost(at))) {
      readBatch();
      yield;
    }
    if (isBatched) batch.push({ main: mains[at] ?? 0, sub: subs[at] ?? 0, bytes: sizes[at] ?? 0 });
    else found.kvs.push(readKv(at));
  }
  readBatch();

  function readBatch(): void {
    if (batch.length > 0) found.kvs.push(...store.readAllStored(batch.splice(0)));
  }

  /** With `keysOnly`, returns the key's history if that has all fields, because the key has not changed since. */
  function findUnchanged(at: number): KeyHistory | undefined {
    const history = usesIndex ? histories[at] : undefined;
    return history !== undefined && history.main === mains[at] && history.sub === subs[at]
      ? history
      : undefined;
  }

  function getCost(at: number): number {
    const unchanged = findUnchanged(at);
    if (unchanged !== undefined) return ENCODE_BYTES + unchanged.key.length;
    return (isBatched ? BATCHED_READ_BYTES : READ_BYTES) + (sizes[at] ?? 0);
  }

  function readKv(at: number): Uint8Array {
    const unchanged = findUnchanged(at);
    if (unchanged !== undefined) return encodeKeyFields(unchanged);
    return toResponseKv(store.readStored(mains[at] ?? 0, subs[at] ?? 0), request);
  }

  function* measure(): Steps<number> {
    let sum = 0;
    for (let slot = 0; slot < length; slot += 1) {
      const at = getPosition(slot);
      if (meter.shouldYield(request.keysOnly ? getCost(at) : 0)) yield;
      sum += getFieldSize(request.keysOnly ? readKv(at).length : (sizes[at] ?? 0));
    }
    return sum;
  }
}

/** Returns the fields of a key's revision. It reads the backend only for an old revision, or if `needsStored`. */
export function readFields(
  store: KeyStore,
  history: KeyHistory,
  at: number,
  needsStored: boolean,
  meter: StepMeter,
): KeyValue {
  const { created, main, version, olderCount } = history;
  if (at === olderCount && !needsStored)
    return create(KeyValueSchema, {
      createRevision: BigInt(created),
      modRevision: BigInt(main),
      version: BigInt(version),
    });
  const stored = store.readStored(history.mainAt(at), history.subAt(at));
  meter.add(READ_BYTES + stored.length);
  return decodeKeyValue(stored);
}

/** Returns a stored KeyValue as the request wants it. */
export function toResponseKv(stored: Uint8Array, { keysOnly }: RangeRequest): Uint8Array {
  return keysOnly ? encodeKeyFields(decodeKeyFields(stored)) : stored;
}

/** Whether the request has a minimum or maximum revision. */
export const isFiltered = (request: RangeRequest): boolean =>
  request.minModRevision !== 0n ||
  request.maxModRevision !== 0n ||
  request.minCreateRevision !== 0n ||
  request.maxCreateRevision !== 0n;

/** Whether a key passes the request's revision filters. */
function passesRevisionFilters(modRevision: number, createRevision: bigint, request: RangeRequest): boolean {
  return (
    (request.maxModRevision === 0n || modRevision <= request.maxModRevision) &&
    (request.minModRevision === 0n || modRevision >= request.minModRevision) &&
    (request.maxCreateRevision === 0n || createRevision <= request.maxCreateRevision) &&
    (request.minCreateRevision === 0n || createRevision >= request.minCreateRevision)
  );
}

/** Returns the field to sort by, for any target except the key. */
function getRank(
  { version, createRevision, modRevision, value }: KeyValue,
  target: RangeRequest_SortTarget,
): number | Uint8Array {
  if (target === RangeRequest_SortTarget.VALUE) return value;
  if (target === RangeRequest_SortTarget.VERSION) return toNumber(version);
  return toNumber(target === RangeRequest_SortTarget.CREATE ? createRevision : modRevision);
}

/** Returns the positions of the ranks in sorted order. Ties stay in key order. */
function sortPositions(
  ranks: readonly (number | Uint8Array)[],
  sign: number,
  meter: StepMeter,
): Steps<number[]> {
  const compare = (left: number, right: number): number => {
    const a = ranks[left] ?? 0;
    const b = ranks[right] ?? 0;
    if (typeof a === "number" || typeof b === "number") return sign * (Number(a) - Number(b));
    meter.add(Math.min(a.length, b.length));
    return sign * Buffer.compare(a, b);
  };
  return sortInSteps(
    ranks.map((_, at) => at),
    compare,
    meter,
  );
}
