/** An in-memory backend for simulations and tests. It never fails. */

import {
  type Backend,
  type BackendBucket,
  type BackendView,
  type BboltStream,
  BUCKETS,
  type BucketEntry,
  type RevisionId,
  type StoredRevision,
} from "#etcd-core/storage/backend.ts";
import { buildBboltFile } from "#etcd-core/storage/bbolt-contents.ts";
import { CONSISTENT_INDEX, readConsistentIndex, TERM } from "#etcd-core/storage/consistent-index.ts";
import type { BackendContents, RevisionSize } from "#etcd-core/storage/contents.ts";
import { computeBackendHash, computeKvHash } from "#etcd-core/storage/hashes.ts";
import { compareRevisions, encodeUint64 } from "#etcd-core/storage/revision-key.ts";
import { assert } from "#lib/assert.ts";
import type { EnvironmentError } from "#lib/errors.ts";

/** The assumed overhead of an item in a file, besides its key and value. */
const ITEM_BYTES = 16;
const REVISION_KEY_BYTES = 17;

export class MemoryBackend implements Backend {
  readonly failed: Promise<EnvironmentError> = new Promise(() => {});
  /** Sorted by revision. */
  #revisions: StoredRevision[] = [];
  readonly #buckets = new Map<BackendBucket, Map<string, Uint8Array>>();
  #size = 0;
  #sizeInUse = 0;
  #consistent = { index: 0, term: 0 };
  #changes = 0;
  readonly #views = new Set<MemoryView>();

  get consistentIndex(): number {
    return this.#consistent.index;
  }

  get changes(): number {
    return this.#changes;
  }

  get size(): number {
    return this.#size;
  }

  get sizeInUse(): number {
    return this.#sizeInUse;
  }

  putRevision(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    const last = this.#revisions.at(-1);
    assert(
      last === undefined || compareRevisions(last, { main, sub }) < 0,
      () => `revision ${main}/${sub} is put after ${last?.main}/${last?.sub}`,
    );
    this.#revisions.push({ main, sub, isTombstone, value });
    this.#countAllocated(REVISION_KEY_BYTES + value.length);
  }

  getRevision(main: number, sub: number): Uint8Array | undefined {
    const found = this.#revisions[this.#search(main, sub)];
    return found?.main === main && found.sub === sub ? found.value : undefined;
  }

  getRevisions(wanted: readonly RevisionId[]): readonly (Uint8Array | undefined)[] {
    return wanted.map(({ main, sub }) => this.getRevision(main, sub));
  }

  deleteRevisions(revisions: Iterable<RevisionId>): void {
    const gone = new Set<StoredRevision>();
    for (const { main, sub } of revisions) {
      const found = this.#revisions[this.#search(main, sub)];
      if (found?.main !== main || found.sub !== sub || gone.has(found)) continue;
      gone.add(found);
      this.#countFreed(REVISION_KEY_BYTES + found.value.length);
    }
    if (gone.size > 0) this.#revisions = this.#revisions.filter((revision) => !gone.has(revision));
  }

  *revisions(fromMain: number): Generator<StoredRevision> {
    let next: RevisionId = { main: fromMain, sub: 0 };
    for (;;) {
      const found = this.#revisions[this.#search(next.main, next.sub)];
      if (found === undefined) return;
      yield found;
      next = { main: found.main, sub: found.sub + 1 };
    }
  }

  get(bucket: BackendBucket, key: string): Uint8Array | undefined {
    return this.#buckets.get(bucket)?.get(key);
  }

  put(bucket: BackendBucket, key: string, value: Uint8Array): void {
    assert(key !== "", () => `an item in the bucket ${bucket} has no key`);
    let items = this.#buckets.get(bucket);
    if (items === undefined) {
      items = new Map();
      this.#buckets.set(bucket, items);
    }
    const before = items.get(key);
    if (before !== undefined) this.#countFreed(key.length + before.length);
    items.set(key, value);
    this.#countAllocated(key.length + value.length);
    if (bucket === "meta") this.#consistent = readConsistentIndex(this);
  }

  delete(bucket: BackendBucket, key: string): void {
    const before = this.get(bucket, key);
    if (before === undefined) return;
    this.#buckets.get(bucket)?.delete(key);
    this.#countFreed(key.length + before.length);
  }

  entries(bucket: BackendBucket): readonly BucketEntry[] {
    return [...(this.#buckets.get(bucket) ?? [])].toSorted(([a], [b]) => (a < b ? -1 : 1));
  }

  setConsistentIndex(index: number, term: number): void {
    this.put("meta", CONSISTENT_INDEX, encodeUint64(index));
    this.put("meta", TERM, encodeUint64(term));
  }

  commit(): void {
    this.#changes = 0;
  }

  /** Has no effect, because a test keeps a copy of what it considers stored. */
  stopCommitting(): void {}

  makeDurable(): Promise<number> {
    this.commit();
    return Promise.resolve(this.consistentIndex);
  }

  get viewCount(): number {
    return this.#views.size;
  }

  takeView(): BackendView {
    this.commit();
    const entries = new Map(BUCKETS.map((bucket) => [bucket, this.entries(bucket)] as const));
    const view: MemoryView = new MemoryView([...this.#revisions], entries, () => this.#views.delete(view));
    this.#views.add(view);
    return view;
  }

  defragment(): Promise<void> {
    this.#size = this.#sizeInUse;
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  /** Returns the index of the first revision at or after the given one. */
  #search(main: number, sub: number): number {
    let low = 0;
    let high = this.#revisions.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const found = this.#revisions[middle];
      if (found !== undefined && compareRevisions(found, { main, sub }) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #countAllocated(bytes: number): void {
    this.#changes += 1;
    this.#sizeInUse += bytes + ITEM_BYTES;
    this.#size = Math.max(this.#size, this.#sizeInUse);
  }

  #countFreed(bytes: number): void {
    this.#changes += 1;
    this.#sizeInUse -= bytes + ITEM_BYTES;
  }
}

class MemoryView implements BackendView, BackendContents {
  readonly #revisions: readonly StoredRevision[];
  readonly #entries: ReadonlyMap<BackendBucket, readonly BucketEntry[]>;

  readonly #onClose: () => void;

  constructor(
    revisions: readonly StoredRevision[],
    entries: ReadonlyMap<BackendBucket, readonly BucketEntry[]>,
    onClose: () => void,
  ) {
    this.#onClose = onClose;
    this.#revisions = revisions;
    this.#entries = entries;
  }

  revisions(fromMain = 0): readonly StoredRevision[] {
    return fromMain === 0 ? this.#revisions : this.#revisions.filter(({ main }) => main >= fromMain);
  }

  *revisionSizes(): Generator<RevisionSize> {
    for (const { main, sub, isTombstone, value } of this.#revisions)
      yield { main, sub, isTombstone, valueBytes: value.length };
  }

  entries(bucket: BackendBucket): readonly BucketEntry[] {
    return this.#entries.get(bucket) ?? [];
  }

  streamBboltFile(): Promise<BboltStream> {
    const { size, chunks } = buildBboltFile(this);
    return Promise.resolve({ size, chunks: toAsync(chunks()) });
  }

  hash(): Promise<number> {
    return Promise.resolve(computeBackendHash(this));
  }

  hashKv(revision: number, compactRevision: number, isCompaction = false): Promise<number> {
    return Promise.resolve(computeKvHash(this, revision, compactRevision, isCompaction));
  }

  close(): void {
    this.#onClose();
  }
}

// oxlint-disable-next-line require-await -- the interface requires an async iterable
async function* toAsync(chunks: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* chunks;
}
