/**
 * Executes a RangeRequest. Pure.
 * Source: etcd `server/etcdserver/apply.go` (Range), `server/mvcc/kvstore_txn.go` (rangeKeys).
 */
import { compareBytes } from "#lib/bytes/bytes.ts";
import { decodeKeyValue, type KeyValue } from "#wire/proto/gen/kv.ts";
import {
  newResponseHeader,
  type RangeRequest,
  type RangeResponse,
  SortOrder,
  SortTarget,
} from "#wire/proto/gen/rpc.ts";
import { type KeyRange, keyRangeOf } from "#wire/proto/key-range.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";
import type { Encoded } from "#wire/proto/wire.ts";
import type { KeyHistory } from "./key-history.ts";
import type { KeyStore } from "./key-store.ts";
import { withoutValue } from "./key-value.ts";

/** The number of index keys visited in one slice. */
export const SLICE_KEYS = 10_000;
/** A slice of backend reads ends at either limit. */
export const SLICE_BYTES = 1024 * 1024;
export const SLICE_VALUES = 1000;
/** The amount that visiting a key adds to `KeyStore.readBytes`. */
const VISIT_BYTES = 256;

/** @throws RpcError invalidSortOption for an unknown target, which would crash etcd. */
export function checkSort({ sortTarget }: RangeRequest): void {
  if (sortTarget < SortTarget.key || sortTarget > SortTarget.value) throw RPC_ERRORS.invalidSortOption;
}

/** @throws RpcError invalidSortOption, futureRevision, compacted */
export function checkRange(store: KeyStore, request: RangeRequest): void {
  checkSort(request);
  store.readable(request.revision);
}

/** @throws RpcError invalidSortOption, futureRevision, compacted */
export function readRange(store: KeyStore, request: RangeRequest): RangeResponse {
  const range = keyRangeOf(request.key, request.rangeEnd);
  if (range.isSingle) return readKey(store, request, range);
  const slices = readRangeInSlices(store, request, range);
  for (;;) {
    const { done, value } = slices.next();
    if (done === true) return value;
  }
}

/**
 * The first slice fixes the revision. The caller must keep compaction from removing it until the last slice.
 * @throws RpcError invalidSortOption, futureRevision, compacted
 */
export function* readRangeInSlices(
  store: KeyStore,
  request: RangeRequest,
  range: KeyRange = keyRangeOf(request.key, request.rangeEnd),
): Generator<void, RangeResponse, void> {
  checkSort(request);
  store.counts.ranges += 1;
  const header = newResponseHeader({ revision: store.visible });
  const revision = store.readable(request.revision);
  const found = yield* collect(store, request, range, revision);
  if (request.countOnly) return { header, kvs: [], more: false, count: found.count };
  const stored: Uint8Array[] = [];
  let bytes = 0;
  let values = 0;
  for (let at = 0; at < found.revisions.length; at += 2) {
    const value = store.stored(found.revisions[at] ?? 0, found.revisions[at + 1] ?? 0);
    stored.push(value);
    bytes += value.length;
    values += 1;
    if (bytes < SLICE_BYTES && values < SLICE_VALUES) continue;
    yield;
    bytes = 0;
    values = 0;
  }
  const chosen = filterAndSort(stored, request);
  const more = request.limit > 0 && chosen.length > request.limit;
  if (more) chosen.length = request.limit;
  return { header, kvs: chosen.map((value) => responseKv(value, request)), more, count: found.count };
}

/** The fast path for the most common request, a single key. */
function readKey(store: KeyStore, request: RangeRequest, range: KeyRange): RangeResponse {
  checkSort(request);
  store.counts.ranges += 1;
  const header = newResponseHeader({ revision: store.visible });
  const revision = store.readable(request.revision);
  const history = store.index.get(range.start);
  const at = history?.liveAt(revision) ?? -1;
  if (history === undefined || at === -1) return { header, kvs: [], more: false, count: 0 };
  if (request.countOnly) return { header, kvs: [], more: false, count: 1 };
  const stored = store.stored(history.mainAt(at), history.subAt(at));
  const kvs =
    isFiltered(request) && !passes(decodeKeyValue(stored), request) ? [] : [responseKv(stored, request)];
  return { header, kvs, more: false, count: 1 };
}

export const responseKv = (stored: Uint8Array, request: RangeRequest): Encoded => ({
  encoded: request.keysOnly ? withoutValue(stored) : stored,
});

/** Returns main and sub of each revision to read, in key order, and the key count before limits and filters. */
function* collect(
  store: KeyStore,
  request: RangeRequest,
  range: KeyRange,
  revision: number,
): Generator<void, { readonly revisions: readonly number[]; readonly count: number }, void> {
  const wanted = request.countOnly ? 0 : keysToRead(request);
  const revisions: number[] = [];
  // The index can count the current keys without visiting them.
  const known = revision === store.visible ? store.count(range, revision) : undefined;
  let count = 0;
  let start: string | undefined = range.start;
  let visited = 0;
  const visit = (history: KeyHistory): boolean => {
    if (visited === SLICE_KEYS) {
      start = history.key;
      return false;
    }
    visited += 1;
    const at = history.liveAt(revision);
    if (at === -1) return true;
    if (count < wanted) revisions.push(history.mainAt(at), history.subAt(at));
    count += 1;
    return known === undefined || count < wanted;
  };
  if (known !== undefined && wanted === 0) return { revisions, count: known };
  while (start !== undefined) {
    const from: string = start;
    start = undefined;
    visited = 0;
    store.index.visit(from, range.end, visit);
    store.readBytes += visited * VISIT_BYTES;
    if (start !== undefined) yield;
  }
  return { revisions, count: known ?? count };
}

/** One key beyond the limit determines `more`. Sorting and filtering need the whole range. */
function keysToRead(request: RangeRequest): number {
  if (request.limit <= 0 || request.sortOrder !== SortOrder.none || isFiltered(request))
    return Number.POSITIVE_INFINITY;
  return request.limit + 1;
}

export const isFiltered = (request: RangeRequest): boolean =>
  request.minModRevision !== 0 ||
  request.maxModRevision !== 0 ||
  request.minCreateRevision !== 0 ||
  request.maxCreateRevision !== 0;

/** Whether a key passes the request's revision filters. */
function passes({ modRevision, createRevision }: KeyValue, request: RangeRequest): boolean {
  return (
    (request.maxModRevision === 0 || modRevision <= request.maxModRevision) &&
    (request.minModRevision === 0 || modRevision >= request.minModRevision) &&
    (request.maxCreateRevision === 0 || createRevision <= request.maxCreateRevision) &&
    (request.minCreateRevision === 0 || createRevision >= request.minCreateRevision)
  );
}

/** Ties stay in key order. */
function filterAndSort(stored: Uint8Array[], request: RangeRequest): Uint8Array[] {
  const { sortTarget } = request;
  // A sort target other than the key implies ascending order.
  const sortOrder =
    request.sortOrder === SortOrder.none && sortTarget !== SortTarget.key
      ? SortOrder.ascend
      : request.sortOrder;
  const isSorted = sortOrder === SortOrder.ascend || sortOrder === SortOrder.descend;
  const isKeyOrder = sortTarget === SortTarget.key && sortOrder === SortOrder.ascend;
  if (!isFiltered(request) && (!isSorted || isKeyOrder)) return stored;
  let decoded = stored.map((bytes) => ({ bytes, kv: decodeKeyValue(bytes) }));
  if (isFiltered(request)) decoded = decoded.filter(({ kv }) => passes(kv, request));
  const order = isSorted ? ORDERS[sortTarget] : undefined;
  if (order !== undefined && !isKeyOrder) {
    const sign = sortOrder === SortOrder.ascend ? 1 : -1;
    decoded.sort((a, b) => sign * order(a.kv, b.kv));
  }
  return decoded.map(({ bytes }) => bytes);
}

/** Comparators, indexed by SortTarget. */
const ORDERS: readonly ((a: KeyValue, b: KeyValue) => number)[] = [
  (a, b) => compareBytes(a.key, b.key),
  (a, b) => a.version - b.version,
  (a, b) => a.createRevision - b.createRevision,
  (a, b) => a.modRevision - b.modRevision,
  (a, b) => compareBytes(a.value, b.value),
];
