/**
 * The v3 keyspace: every key with all its revisions since the last compaction, over a Backend. One call is one entry of
 * the log and makes at most one revision. The same calls in the same order leave the same keyspace on every member. Pure.
 *
 * Source: etcd `server/mvcc`, `server/etcdserver/apply.go`.
 */

import { latin1Of } from "../../../lib/latin1.ts";
import { decodeKeyValue } from "../../../wire/proto/gen/kv.ts";
import {
  type CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  newResponseHeader,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type TxnRequest,
  type TxnResponse,
} from "../../../wire/proto/gen/rpc.ts";
import type { KeyRange } from "../../../wire/proto/key-range.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import type { Backend } from "../../storage/backend/backend.ts";
import { Compaction, readFinished, SLICE_DELETES } from "./compaction.ts";
import { type Change, KeyStore, type OpCounts } from "./key-store.ts";
import type { KeyLeases } from "./leases.ts";
import { readRange, readRangeInSlices } from "./range.ts";
import { restore } from "./restore.ts";
import { checkTxnNow, doTxn, readTxn, type TxnOutcome } from "./txn.ts";
import { checkIgnored, checkLease, deleteRange, put } from "./write.ts";

/** An answer has a header with nothing but the revision; those of transactions inside of others have an empty one. */
export class KeySpace {
  readonly #store: KeyStore;
  readonly #compaction: Compaction;
  /** Revisions that ranges in slices are reading at: what they need is not removed under them. */
  readonly #pinned: number[] = [];

  private constructor(store: KeyStore) {
    this.#store = store;
    this.#compaction = new Compaction(store, readFinished(store.backend));
    if (store.compactRevision > this.#compaction.finished) this.#compaction.schedule(store.compactRevision);
  }

  /** Builds the index from what the backend has; attaches keys to those leases that exist. */
  static open(backend: Backend, leases: KeyLeases): KeySpace {
    const opening = KeySpace.opening(backend, leases);
    for (;;) {
      const { done, value } = opening.next();
      if (done === true) return value;
    }
  }

  /** As `open`, but in slices: whoever calls goes on with `next` when there is time. */
  static *opening(backend: Backend, leases: KeyLeases): Generator<void, KeySpace, void> {
    const store = new KeyStore(backend, leases);
    yield* restore(store);
    return new KeySpace(store);
  }

  /** Of the last change; 1 before any. */
  get revision(): number {
    return this.#store.revision;
  }

  /** Of the last compaction, or NEVER_COMPACTED. What is older cannot be read any more. */
  get compactRevision(): number {
    return this.#store.compactRevision;
  }

  /** Up to where the backend is rid of what was compacted: `compactRevision`, when nothing is left to do. */
  get finishedCompactRevision(): number {
    return this.#compaction.finished;
  }

  /** Revisions that compactions have removed from the backend since the process began, or a snapshot came. */
  get compactedCount(): number {
    return this.#compaction.deletedCount;
  }

  /** What was done since the process began, or a snapshot took the place of what was there. */
  get counts(): Readonly<OpCounts> {
    return this.#store.counts;
  }

  /** Keys that are there now. */
  get keyCount(): number {
    return this.#store.index.live;
  }

  /** Counts the current keys of a range without visiting them. */
  count(range: KeyRange): number {
    return this.#store.count(range, this.#store.visible);
  }

  /** @throws RpcError invalidSortOption, futureRevision, compacted */
  range(request: RangeRequest): RangeResponse {
    return readRange(this.#store, request);
  }

  /**
   * The same answer as `range`, of the revision that is current when it is first asked for more; other calls may come
   * between its slices. To be read to its end, or ended by `return()`: until then a compaction may have to wait for it.
   * @throws RpcError invalidSortOption, futureRevision, compacted
   */
  *rangeInSlices(request: RangeRequest): Generator<void, RangeResponse, void> {
    const revision = this.#store.readable(request.revision);
    this.#pinned.push(revision);
    try {
      return yield* readRangeInSlices(this.#store, request);
    } finally {
      this.#pinned.splice(this.#pinned.indexOf(revision), 1);
    }
  }

  /** @throws RpcError leaseNotFound, keyNotFound: nothing has changed. */
  put(request: PutRequest): PutResponse {
    checkLease(this.#store, request);
    checkIgnored(this.#store, request);
    const response = put(this.#store, request);
    this.#store.endEntry();
    return response;
  }

  deleteRange(request: DeleteRangeRequest): DeleteRangeResponse {
    const response = deleteRange(this.#store, request);
    this.#store.endEntry();
    return response;
  }

  /** Deletes those that are there, in the order of their bytes, in one revision. */
  deleteKeys(keys: Iterable<string>): void {
    for (const key of [...keys].toSorted((a, b) => (a < b ? -1 : 1))) {
      const history = this.#store.index.get(key);
      if (history?.isLive === true) this.#store.delete(history);
    }
    this.#store.endEntry();
  }

  /**
   * @param isServing Whether somebody waits here for the answer. On the other members etcd leaves out the ranges of the
   * outermost level, so they cannot fail there: where one cannot be read here, all the rest is done, and it is refused.
   * @throws RpcError leaseNotFound, keyNotFound, invalidSortOption, futureRevision, compacted: nothing has changed.
   */
  txn(request: TxnRequest, isServing: boolean): TxnOutcome {
    const outcome = doTxn(this.#store, request, isServing);
    this.#store.endEntry();
    return outcome;
  }

  /** Does nothing of it. @throws RpcError as `txn` throws or returns it, were it done now */
  checkTxnNow(request: TxnRequest): void {
    checkTxnNow(this.#store, request);
  }

  /**
   * A transaction of nothing but ranges (`isReadOnlyTxn`), for which no entry is needed.
   * @throws RpcError invalidSortOption, futureRevision, compacted
   */
  readTxn(request: TxnRequest): TxnResponse {
    return readTxn(this.#store, request);
  }

  /** Older revisions cannot be read from now on; `compactSlice` removes them. @throws RpcError compacted, futureRevision */
  compact(revision: number): CompactionResponse {
    if (revision <= this.compactRevision) throw RPC_ERRORS.compacted;
    if (revision > this.revision) throw RPC_ERRORS.futureRevision;
    this.#store.compactRevision = revision;
    this.#compaction.schedule(revision);
    return { header: newResponseHeader({ revision: this.revision }) };
  }

  /** Told of each change of a key, when it is made; one at a time. */
  set onChange(onChange: ((change: Change) => void) | undefined) {
    this.#store.onChange = onChange;
  }

  /** All changes from a revision on, which is not compacted; read as one goes, and what is changed meanwhile, too. */
  *changesSince(revision: number): Generator<Change, void, void> {
    for (const { main, isTombstone, value } of this.#store.backend.revisions(revision)) {
      const { key, createRevision, modRevision } = decodeKeyValue(value);
      yield {
        key: latin1Of(key),
        main,
        isTombstone,
        isCreate: !isTombstone && createRevision === modRevision,
        stored: value,
      };
    }
  }

  /** What the key was before a revision, as it is stored; undefined if it was not there, or that is compacted. */
  storedBefore(revision: number, key: string): Uint8Array | undefined {
    const store = this.#store;
    const history = store.index.get(key);
    const at = revision - 1 < store.compactRevision ? -1 : (history?.liveAt(revision - 1) ?? -1);
    return history === undefined || at === -1
      ? undefined
      : store.stored(history.mainAt(at), history.subAt(at));
  }

  /**
   * Removes some of what was compacted from index and backend; whether there is more to do.
   * @param deletesMax Revisions that are deleted at most.
   */
  compactSlice(deletesMax: number = SLICE_DELETES): boolean {
    return this.#compaction.slice((revision) => this.#pinned.some((pinned) => pinned < revision), deletesMax);
  }
}
