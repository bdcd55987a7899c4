/**
 * The revisions of one key since the last compaction, including tombstones. etcd splits them into generations that each
 * end with a tombstone, whereas we keep one list. Pure.
 * Source: etcd `server/mvcc/key_index.go@v3.5.16`.
 */

import { assert } from "#lib/assert.ts";

/** A run of adjacent keys in the index. */
export interface IndexChunk {
  items: KeyHistory[];
  /** The number of live keys. */
  live: number;
  /** Whether a compaction could remove anything from this chunk. */
  isCompactable: boolean;
  /** No key in the chunk was created or deleted after this revision, so `live` is valid for every revision since. */
  changedAt: number;
  /**
   * `counted` caches the number of live keys at the earlier revision `countedAt`. One entry is enough, because all
   * pages of a list request use the same revision.
   */
  countedAt: number;
  counted: number;
}

/** A point in the keyspace's history, which may be in the middle of a transaction. */
export interface RevisionView {
  readonly revision: number;
  /** The number of the revision's changes that are visible. */
  readonly changes: number;
}

/** The value of `RevisionView.changes` for a whole revision. */
export const ALL_CHANGES = 2 ** 30 - 1;

/** Revisions of one key, oldest first, as a flat list of triples: main, packedSub, bytes. */
export type DroppedRevisions = number[];

/** The chunk of a history that is not in an index yet. */
const NO_CHUNK: IndexChunk = {
  items: [],
  live: 0,
  isCompactable: false,
  changedAt: 0,
  countedAt: 0,
  counted: 0,
};

/** Shorter lists grow by copying, because `push` reserves spare capacity that most keys never use. */
const COPIED_MAX = 12;

/**
 * The history of one key. There may be millions of instances, so the newest revision is stored inline.
 *
 * Invariant: revisions increase, and each tombstone follows a put. The exception is a leading tombstone, which a
 * compaction at exactly its revision leaves behind.
 */
export class KeyHistory {
  readonly key: string;
  /** The main part of the newest revision. */
  main: number;
  /** The newest revision's `sub * 2`, plus 1 if it is a tombstone. */
  packedSub: number;
  /** The size of the newest revision's encoded KeyValue. */
  bytes: number;
  /** The create revision, or 0 if the key is deleted. */
  created: number;
  /** The number of puts since the key was created, or 0 if it is deleted. */
  version: number;
  /** The lease in the newest revision, or 0n. Unlike the lessor, this also knows a lease that no longer exists. */
  lease = 0n;
  chunk = NO_CHUNK;
  /** Triples of main, packedSub and bytes for the earlier revisions, oldest first. */
  #older: number[] | undefined;

  constructor(key: string, main: number, packedSub: number, created: number, version: number, bytes: number) {
    this.key = key;
    this.main = main;
    this.packedSub = packedSub;
    this.bytes = bytes;
    this.created = created;
    this.version = version;
    this.#older = undefined;
  }

  /** Whether the key currently exists. */
  get isLive(): boolean {
    return (this.packedSub & 1) === 0;
  }

  get sub(): number {
    return unpackSub(this.packedSub);
  }

  get olderCount(): number {
    return this.#older === undefined ? 0 : this.#older.length / 3;
  }

  /** Whether a compaction at any revision could remove something. */
  get isCompactable(): boolean {
    return this.#older !== undefined || !this.isLive;
  }

  put(main: number, sub: number, bytes: number): void {
    const isNew = !this.isLive;
    this.add(main, sub * 2, isNew ? main : this.created, isNew ? 1 : this.version + 1, bytes);
  }

  addTombstone(main: number, sub: number): void {
    assert(this.isLive, () => `cannot delete a missing key at revision ${main}`);
    this.add(main, sub * 2 + 1, 0, 0, 0);
  }

  add(main: number, packedSub: number, created: number, version: number, bytes: number): void {
    assert(
      main > this.main || (main === this.main && packedSub > this.packedSub),
      () => `revision ${main} (${packedSub}) of a key comes after ${this.main} (${this.packedSub})`,
    );
    this.#older = appendRevision(this.#older, this.main, this.packedSub, this.bytes);
    this.main = main;
    this.packedSub = packedSub;
    this.bytes = bytes;
    this.created = created;
    this.version = version;
    this.lease = 0n;
  }

  /** Returns the position of the key's value at `revision`, for `mainAt` and `subAt`, or -1 if it had no value. */
  findLivePosition(revision: number, changes = ALL_CHANGES): number {
    let at = this.#findNewestPosition(revision);
    if (changes !== ALL_CHANGES)
      while (at !== -1 && this.mainAt(at) === revision && this.subAt(at) >= changes) at -= 1;
    return at === -1 || this.isTombstoneAt(at) ? -1 : at;
  }

  /** Returns the position of the oldest put or tombstone at or after `revision`, or else `olderCount + 1`. */
  findPositionSince(revision: number): number {
    return this.#findNewestPosition(revision - 1) + 1;
  }

  isTombstoneAt(position: number): boolean {
    return (this.#packedSubAt(position) & 1) === 1;
  }

  mainAt(position: number): number {
    return position === this.olderCount ? this.main : (this.#older?.[position * 3] ?? 0);
  }

  bytesAt(position: number): number {
    return position === this.olderCount ? this.bytes : (this.#older?.[position * 3 + 2] ?? 0);
  }

  subAt(position: number): number {
    return unpackSub(this.#packedSubAt(position));
  }

  /**
   * Drops the revisions that no read at `revision` or later can see. The newest one up to `revision` stays, unless it
   * is a tombstone from before `revision`.
   * @param dropped Receives the dropped list without a copy, so that even a million revisions are dropped quickly.
   * @returns whether the history is now empty.
   */
  compact(revision: number, dropped: { push(list: DroppedRevisions): void }): boolean {
    const newest = this.#findNewestPosition(revision);
    if (newest === -1) return false;
    const isOldTombstone = this.isTombstoneAt(newest) && this.mainAt(newest) < revision;
    const first = isOldTombstone ? newest + 1 : newest;
    if (first === 0) return false;
    const list = this.#older ?? [];
    this.#older = undefined;
    const isEmpty = first * 3 > list.length;
    if (isEmpty) list.push(this.main, this.packedSub, this.bytes);
    else if (first * 3 < list.length) {
      this.#older = list.slice(first * 3);
      list.length = first * 3;
    }
    dropped.push(list);
    return isEmpty;
  }

  /** Returns the position of the newest put or tombstone at or before `revision`, or -1. */
  #findNewestPosition(revision: number): number {
    if (this.main <= revision) return this.olderCount;
    const older = this.#older;
    if (older === undefined) return -1;
    let low = 0;
    let high = older.length / 3;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((older[middle * 3] ?? 0) <= revision) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #packedSubAt(position: number): number {
    return position === this.olderCount ? this.packedSub : (this.#older?.[position * 3 + 1] ?? 0);
  }
}

/** Removes the tombstone bit (see `KeyHistory.packedSub`). */
export const unpackSub = (packedSub: number): number =>
  (packedSub & 1) === 1 ? (packedSub - 1) / 2 : packedSub / 2;

function appendRevision(
  list: number[] | undefined,
  main: number,
  packedSub: number,
  bytes: number,
): number[] {
  if (list === undefined) return [main, packedSub, bytes];
  if (list.length < COPIED_MAX) return [...list, main, packedSub, bytes];
  list.push(main, packedSub, bytes);
  return list;
}
