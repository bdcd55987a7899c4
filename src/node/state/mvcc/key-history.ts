/**
 * The revisions of one key since the last compaction, tombstones among them. etcd keeps them as generations, each of
 * which a tombstone ends; here they are one list, and what is asked of generations is asked of the list. Pure.
 *
 * Source: etcd `server/mvcc/key_index.go@v3.5.16`.
 */

import { assert } from "../../../lib/assert.ts";

/** Neighbours in the order of keys: what an index is made of. */
export interface Chunk {
  items: KeyHistory[];
  /** Keys of it that are there now. */
  live: number;
  /** Whether a compaction could find anything in it. */
  isCompactable: boolean;
}

/** Main and place of each, in turn. */
export type DroppedRevisions = number[];

/** A history that is in no index yet. */
const NOWHERE: Chunk = { items: [], live: 0, isCompactable: false };

/** Numbers of a list that is copied when it grows, so that a key with few revisions has no room that it does not use. */
const COPIED_MAX = 8;

/**
 * A million of these are held: few fields, and no object for what most of them have one of.
 *
 * Invariant: revisions increase, and each tombstone follows a revision that is none, but for the first one: a compaction
 * at its very revision leaves it.
 */
export class KeyHistory {
  readonly key: string;
  /** Of the newest revision. */
  main: number;
  /** Of the newest revision: twice its sub, and 1 more if it is a tombstone. */
  place: number;
  /** Revision of the first put since the key was not there; 0 if it is not there. */
  created: number;
  /** Puts since the key was not there; 0 if it is not there. */
  version: number;
  /** Where the index has it. */
  chunk: Chunk = NOWHERE;
  /** Main and place of those before the newest, oldest first. */
  #older: number[] | undefined;

  /** The first revision that is known of a key. */
  constructor(key: string, main: number, place: number, created: number, version: number) {
    this.key = key;
    this.main = main;
    this.place = place;
    this.created = created;
    this.version = version;
    this.#older = undefined;
  }

  /** Whether the key is there now. */
  get isLive(): boolean {
    return (this.place & 1) === 0;
  }

  get sub(): number {
    return subOf(this.place);
  }

  /** Revisions before the newest. */
  get olderCount(): number {
    return this.#older === undefined ? 0 : this.#older.length / 2;
  }

  /** Whether a compaction, at whatever revision, could remove anything. */
  get isCompactable(): boolean {
    return this.#older !== undefined || !this.isLive;
  }

  put(main: number, sub: number): void {
    const isNew = !this.isLive;
    this.add(main, sub * 2, isNew ? main : this.created, isNew ? 1 : this.version + 1);
  }

  tombstone(main: number, sub: number): void {
    assert(this.isLive, () => `a key that is not there is deleted at revision ${main}`);
    this.add(main, sub * 2 + 1, 0, 0);
  }

  add(main: number, place: number, created: number, version: number): void {
    assert(
      main > this.main || (main === this.main && place > this.place),
      () => `revision ${main} (${place}) of a key comes after ${this.main} (${this.place})`,
    );
    this.#older = appended(this.#older, this.main, this.place);
    this.main = main;
    this.place = place;
    this.created = created;
    this.version = version;
  }

  /**
   * Where the newest revision at or before `revision` is: a position for `mainAt` and `subAt`, or -1 if the key was not
   * there then.
   */
  liveAt(revision: number): number {
    const at = this.#newestAt(revision);
    return at === -1 || (this.#placeAt(at) & 1) === 1 ? -1 : at;
  }

  mainAt(position: number): number {
    return position === this.olderCount ? this.main : (this.#older?.[position * 2] ?? 0);
  }

  subAt(position: number): number {
    return subOf(this.#placeAt(position));
  }

  /**
   * Drops what nobody can read who reads at `revision` or later: those before the newest one at or before `revision`,
   * and this one, too, if it is a tombstone of an earlier revision.
   * @param dropped Gets a list of what was dropped, if there was anything: as it was kept here, however long it is, so
   * that a key with a million revisions is dealt with at once.
   * @returns whether nothing is left.
   */
  compact(revision: number, dropped: DroppedRevisions[]): boolean {
    const newest = this.#newestAt(revision);
    if (newest === -1) return false;
    const goes = (this.#placeAt(newest) & 1) === 1 && this.mainAt(newest) < revision;
    const first = goes ? newest + 1 : newest;
    if (first === 0) return false;
    const list = this.#older ?? [];
    this.#older = undefined;
    dropped.push(list);
    if (first * 2 > list.length) {
      list.push(this.main, this.place);
      return true;
    }
    if (first * 2 < list.length) {
      this.#older = list.slice(first * 2);
      list.length = first * 2;
    }
    return false;
  }

  /** Position of the newest revision at or before `revision`, a tombstone or not; -1 if there is none. */
  #newestAt(revision: number): number {
    if (this.main <= revision) return this.olderCount;
    const older = this.#older;
    if (older === undefined) return -1;
    let low = 0;
    let high = older.length / 2;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((older[middle * 2] ?? 0) <= revision) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #placeAt(position: number): number {
    return position === this.olderCount ? this.place : (this.#older?.[position * 2 + 1] ?? 0);
  }
}

/** Of a place. */
export const subOf = (place: number): number => ((place & 1) === 1 ? (place - 1) / 2 : place / 2);

function appended(list: number[] | undefined, main: number, place: number): number[] {
  if (list === undefined) return [main, place];
  if (list.length < COPIED_MAX) return [...list, main, place];
  list.push(main, place);
  return list;
}
