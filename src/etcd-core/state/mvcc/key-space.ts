/**
 * The v3 keyspace: every key with its revisions since the last compaction. Each call applies one log entry and creates
 * at most one revision. The same calls produce the same keyspace on every member. Pure.
 * Source: etcd `server/mvcc`, `server/etcdserver/apply.go`.
 */

import { create } from "@bufbuild/protobuf";
import {
  type DeleteRangeResult,
  type PutResult,
  type RangeResult,
  RangeResultSchema,
  type TxnResult,
} from "#etcd-api/proto/gen/results_pb.ts";
import {
  type CompactionResponse,
  CompactionResponseSchema,
  type DeleteRangeRequest,
  type PutRequest,
  type RangeRequest,
  type TxnRequest,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import type { KeyRange } from "#etcd-api/proto/key-range.ts";
import { decodeKeyFields } from "#etcd-api/proto/kv/kv-decoders.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { runToEnd, StepMeter, type Steps } from "#lib/limits/steps.ts";
import { readChangesIn, scanChanges } from "./changes.ts";
import { Compaction, readFinished, readScheduled, SLICE_DELETES } from "./compaction.ts";
import type { KeyHistory } from "./key-history.ts";
import { type KeyChange, type KeyLeases, KeyStore, type OpCounts } from "./key-store.ts";
import { type OpenRange, openRange } from "./range.ts";
import type { RangeCursor } from "./range-cursor.ts";
import { ResponseSize } from "./range-size.ts";
import { applyTxn, checkTxnNow, readTxn, type TxnOutcome } from "./txn.ts";
import {
  applyDeleteRange,
  applyPut,
  checkIgnored,
  checkLease,
  createEntryMeter,
  type OpenWrite,
} from "./write.ts";

/** A slice of this many revisions takes a few milliseconds. */
const SLICE_REVISIONS = 2000;

/** The responses of this class have only the revision in their header. The headers of nested transactions are empty. */
export class KeySpace {
  readonly #store: KeyStore;
  readonly #compaction: Compaction;
  /** The number of active calls of `hold`, by the compact revision at which they began. */
  readonly #holders = new Map<number, number>();

  constructor(store: KeyStore) {
    this.#store = store;
    this.#compaction = new Compaction(store, readFinished(store.backend));
    if (store.compactRevision > this.#compaction.finished) this.#compaction.schedule(store.compactRevision);
  }

  /** Builds the index and attaches keys to their leases. Yields regularly so that the caller can do other work. */
  static *openInSteps(backend: Backend, leases: KeyLeases): Generator<void, KeySpace, void> {
    const store = new KeyStore(backend, leases);
    yield* restore(store);
    return new KeySpace(store);
  }

  /** The revision of the last change, initially 1. */
  get revision(): number {
    return this.#store.revision;
  }

  /** The oldest readable revision, or NEVER_COMPACTED. */
  get compactRevision(): number {
    return this.#store.compactRevision;
  }

  /** The last compaction that `compactSlice` has completed. */
  get finishedCompactRevision(): number {
    return this.#compaction.finished;
  }

  /** The revisions deleted by compactions since start-up or the last installed snapshot. */
  get compactedCount(): number {
    return this.#compaction.deletedCount;
  }

  /** Counters since start-up or the last installed snapshot. */
  get counts(): Readonly<OpCounts> {
    return this.#store.counts;
  }

  /** The number of keys that currently exist. */
  get keyCount(): number {
    return this.#store.index.live;
  }

  /** Counts the current keys of a range without visiting them. */
  count(range: KeyRange): number {
    return this.#store.countLive(range);
  }

  /** Counts the keys that a walk through the range visits. Deleted keys count until they are compacted. */
  countKnown({ start, end }: Pick<KeyRange, "start" | "end">): number {
    return end !== undefined && end <= start ? 0 : this.#store.index.countKnown(start, end);
  }

  /** Reads a whole range at once. @throws RpcError invalidSortOption, futureRevision, compacted */
  range(request: RangeRequest): RangeResult {
    const found = this.openRange(request);
    if (found.rest !== undefined) runToEnd(found.rest);
    const { header, kvs, more, count } = found;
    return create(RangeResultSchema, { header, kvs, more, count });
  }

  /** Reads the first step of a range. @throws RpcError invalidSortOption, futureRevision, compacted */
  openRange(request: RangeRequest): OpenRange {
    const found = openRange(this.#store, request, new StepMeter());
    this.#store.counts.ranges += 1;
    return found;
  }

  /** Starts an estimate of a response's memory. */
  startSizeEstimate(): ResponseSize {
    return new ResponseSize(this.#store);
  }

  /**
   * Keeps later compactions from removing anything, so that open ranges can be read to their end. Returns a function
   * that releases the hold.
   */
  hold(): () => void {
    const { compactRevision } = this;
    const holders = this.#holders;
    holders.set(compactRevision, (holders.get(compactRevision) ?? 0) + 1);
    return () => holders.set(compactRevision, (holders.get(compactRevision) ?? 0) - 1);
  }

  /** @throws RpcError futureRevision, compacted */
  readNextPart(cursor: RangeCursor): RangeResult {
    return cursor.next(this.#store);
  }

  /** Applies a put. @throws RpcError leaseNotFound, keyNotFound, in which case nothing has changed. */
  put(request: PutRequest, isServing = true): OpenWrite<PutResult> {
    checkLease(this.#store, request);
    checkIgnored(this.#store, request);
    const response = applyPut(
      this.#store,
      request,
      isServing && request.prevKv ? createEntryMeter() : undefined,
    );
    this.#store.endEntry();
    return response;
  }

  deleteRange(request: DeleteRangeRequest, isServing = true): OpenWrite<DeleteRangeResult> {
    const response = applyDeleteRange(this.#store, request, isServing ? createEntryMeter() : undefined);
    this.#store.endEntry();
    return response;
  }

  /** Deletes the keys that exist, in byte order and in one revision. */
  deleteKeys(keys: Iterable<string>): void {
    for (const key of [...keys].toSorted()) {
      const history = this.#store.index.get(key);
      if (history?.isLive === true) this.#store.delete(history);
    }
    this.#store.endEntry();
  }

  /**
   * Applies a transaction. The response holds `OpenRange`s and `OpenWrite`s, so that applying the entry reads very
   * little.
   * @param isServing Whether a client of this member is waiting. On other members etcd skips the top-level ranges, so
   * they cannot fail there. If a range fails here, the writes still happen and the outcome is an error.
   * @throws RpcError leaseNotFound, keyNotFound, invalidSortOption, futureRevision, compacted, in which case nothing
   * has changed.
   */
  txn(request: TxnRequest, isServing: boolean): TxnOutcome {
    const outcome = applyTxn(this.#store, request, isServing);
    this.#store.endEntry();
    return outcome;
  }

  /** A dry run of `txn`. @throws RpcError if `txn` would throw or return an error in the current state. */
  checkTxnNow(request: TxnRequest): void {
    checkTxnNow(this.#store, request);
  }

  /**
   * Runs a read-only transaction (`isReadOnlyTxn`), which needs no log entry. Its ranges are `OpenRange`s.
   * @throws RpcError invalidSortOption, futureRevision, compacted
   */
  readTxn(request: TxnRequest): Steps<TxnResult> {
    return readTxn(this.#store, request);
  }

  /**
   * Schedules a compaction. Older revisions are unreadable from now on, and `compactSlice` removes them later.
   * @throws RpcError compacted, futureRevision
   */
  compact(revision: number): CompactionResponse {
    if (revision <= this.compactRevision) throw RPC_ERRORS.compacted;
    if (revision > this.revision) throw RPC_ERRORS.futureRevision;
    this.#store.compactRevision = revision;
    this.#compaction.schedule(revision);
    return create(CompactionResponseSchema, { header: { revision: BigInt(this.revision) } });
  }

  /** Sets the only listener, which is called synchronously for each change of a key. */
  set onChange(onChange: ((change: KeyChange) => void) | undefined) {
    this.#store.onChange = onChange;
  }

  /** Lazily yields all changes from an uncompacted revision on, including those made during the iteration. */
  readChangesSince(revision: number): Iterable<KeyChange> {
    return scanChanges(this.#store, revision, "owned");
  }

  /**
   * Like `readChangesSince`, but it may leave out changes outside the ranges, and `stored` is valid only until the next
   * change is requested. It charges `meter` for the search.
   */
  readChangesIn(ranges: readonly KeyRange[], revision: number, meter: StepMeter): Iterable<KeyChange> {
    return readChangesIn(this.#store, ranges, revision, meter);
  }

  /** Returns the encoded KeyValue from just before `revision`, or undefined if it is absent or compacted. */
  readStoredBefore(revision: number, key: string): Uint8Array | undefined {
    const store = this.#store;
    const history = store.index.get(key);
    const at = revision - 1 < store.compactRevision ? -1 : (history?.findLivePosition(revision - 1) ?? -1);
    return history === undefined || at === -1
      ? undefined
      : store.readStored(history.mainAt(at), history.subAt(at));
  }

  /** Removes up to `deletesMax` compacted revisions, and returns whether there is more to do. */
  compactSlice(deletesMax = SLICE_DELETES): boolean {
    for (const [since, count] of this.#holders) if (count === 0) this.#holders.delete(since);
    const isHeld = (revision: number): boolean => [...this.#holders.keys()].some((since) => since < revision);
    return this.#compaction.runSlice(isHeld, deletesMax);
  }
}

/** Fills a new store from its backend. Source: etcd `server/mvcc/kvstore.go` (restore). */
function* restore(store: KeyStore): Generator<void, void, void> {
  const { backend, index, leases } = store;
  const leased = new Set<KeyHistory>();
  let read = 0;
  for (const { main, sub, isTombstone, value } of backend.revisions(1, "borrowed")) {
    const { key, created, version, lease } = decodeKeyFields(value);
    const history = index.restore(key, main, sub, isTombstone, created, version, value.length);
    history.lease = lease;
    if (lease !== 0n && !isTombstone) leased.add(history);
    else if (leased.size > 0) leased.delete(history);
    store.revision = Math.max(store.revision, main);
    read += 1;
    if (read % SLICE_REVISIONS === 0) yield;
  }
  // The newest revisions may have been tombstones that a compaction has removed.
  const scheduled = readScheduled(backend);
  store.revision = Math.max(store.revision, readFinished(backend), scheduled);
  store.compactRevision = Math.max(readFinished(backend), scheduled);
  for (const { key, lease } of leased) if (leases.exists(lease)) leases.attach(lease, key);
}
