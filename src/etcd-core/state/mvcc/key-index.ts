/**
 * The index of all key histories: a sorted list in chunks. It is flatter than a tree, and keeps a key count for each
 * chunk. Pure.
 *
 * There is no hash table for single keys. An insert needs the search anyway, and a Map would add memory for every key.
 */

import { must } from "#lib/assert.ts";
import type { StepMeter, Steps } from "#lib/limits/steps.ts";
import { ALL_CHANGES, type IndexChunk, KeyHistory, type RevisionView } from "./key-history.ts";

/** A chunk with more keys is split. */
const CHUNK_MAX = 256;
/** A chunk with fewer keys is merged with the next one, if that has room. */
const CHUNK_SMALL = CHUNK_MAX / 4;

/** Invariant: chunks are not empty, their keys increase, and `#firsts` has the first key of each. */
export class KeyIndex {
  readonly #chunks: IndexChunk[] = [];
  readonly #firsts: string[] = [];
  #live = 0;
  /** The greatest key ever inserted. */
  #greatest = "";
  /** The result of `#seek`: the chunk and position of the first key at or after the one sought. */
  #chunk = 0;
  #at = 0;

  /** The number of keys that currently exist. */
  get live(): number {
    return this.#live;
  }

  get(key: string): KeyHistory | undefined {
    this.#seek(key);
    const found = this.#chunks[this.#chunk]?.items[this.#at];
    return found?.key === key ? found : undefined;
  }

  /** Records the first put of a key without a history. */
  add(key: string, main: number, sub: number, bytes = 0): KeyHistory {
    const history = new KeyHistory(key, main, sub * 2, main, 1, bytes);
    this.#seek(key);
    this.#insert(history);
    return history;
  }

  put(history: KeyHistory, main: number, sub: number, bytes = 0): void {
    if (!history.isLive) this.#adjustLiveCount(history, 1, main);
    history.put(main, sub, bytes);
    history.chunk.isCompactable = true;
  }

  /** Records the deletion of a key, which must be live. */
  addTombstone(history: KeyHistory, main: number, sub: number): void {
    history.addTombstone(main, sub);
    this.#adjustLiveCount(history, -1, main);
    history.chunk.isCompactable = true;
  }

  /** Adds a stored revision. Call it in revision order. A key's first revision may be a tombstone. */
  restore(
    key: string,
    main: number,
    sub: number,
    isTombstone: boolean,
    created: number,
    version: number,
    bytes: number,
  ): KeyHistory {
    const packedSub = sub * 2 + (isTombstone ? 1 : 0);
    const found = this.get(key);
    if (found === undefined) {
      const history = new KeyHistory(key, main, packedSub, created, version, bytes);
      this.#insert(history);
      return history;
    }
    if (found.isLive === isTombstone) this.#adjustLiveCount(found, isTombstone ? -1 : 1, main);
    found.add(main, packedSub, created, version, bytes);
    found.chunk.isCompactable = true;
    return found;
  }

  /**
   * Calls `visit` for each history in the range, in order, until it returns false. `visit` must not change the index.
   * @param end Exclusive, or undefined for an unbounded range.
   * @param wantsLive If true, deleted keys may be skipped.
   */
  visit(
    start: string,
    end: string | undefined,
    visit: (history: KeyHistory) => boolean,
    wantsLive = false,
  ): void {
    this.#seek(start);
    let at = this.#at;
    for (let chunk = this.#chunk; chunk < this.#chunks.length; chunk += 1) {
      const { items, live } = this.#chunkAt(chunk);
      // Only the last chunk needs key comparisons.
      const next = this.#firsts[chunk + 1];
      const isInside = end === undefined || (next !== undefined && next <= end);
      if (wantsLive && isInside && live === 0) at = items.length;
      for (; at < items.length; at += 1) {
        const history = itemAt(items, at);
        if ((!isInside && history.key >= end) || !visit(history)) return;
      }
      at = 0;
    }
  }

  /**
   * Counts the keys in a range that currently exist.
   * @param end Exclusive and greater than `start`, or undefined for an unbounded range.
   */
  countLive(start: string, end: string | undefined): number {
    return (end === undefined ? this.#live : this.#countLiveBefore(end)) - this.#countLiveBefore(start);
  }

  /** Like `countLive`, including deleted keys that still have a history. */
  countKnown(start: string, end: string | undefined): number {
    if (end !== undefined) this.#seek(end);
    const last = end === undefined ? this.#chunks.length : this.#chunk;
    const lastEnd = end === undefined ? 0 : this.#at;
    this.#seek(start);
    let count = lastEnd - this.#at;
    for (let at = this.#chunk; at < last; at += 1) count += this.#chunkAt(at).items.length;
    return count;
  }

  /**
   * Like `countLive`, but for a past view. It only looks inside the chunks that have gained or lost a key since then,
   * and inside each of them only once.
   */
  *countAt(start: string, end: string | undefined, view: RevisionView, meter: StepMeter): Steps<number> {
    let count = 0;
    for (let from: string | undefined = start; from !== undefined;) {
      if (end !== undefined) this.#seek(end);
      const last = end === undefined ? this.#chunks.length : this.#chunk;
      const lastEnd = end === undefined ? 0 : this.#at;
      this.#seek(from);
      from = undefined;
      for (let at = this.#chunk; at <= last && at < this.#chunks.length && from === undefined; at += 1) {
        const chunk = this.#chunkAt(at);
        const first = at === this.#chunk ? this.#at : 0;
        count += countLiveInChunk(chunk, first, at === last ? lastEnd : chunk.items.length, view, meter);
        if (at < last && meter.isFull && meter.shouldYield()) from = this.#firsts[at + 1];
      }
      if (from !== undefined) yield;
    }
    return count;
  }

  /**
   * Compacts about `limit` histories from `start` on, and removes the empty ones.
   * @param compact Compacts a history and returns whether it is now empty.
   * @returns the key to resume at, or undefined at the end.
   */
  compact(start: string, limit: number, compact: (history: KeyHistory) => boolean): string | undefined {
    this.#seek(start);
    let seen = 0;
    let at = this.#chunk;
    while (at < this.#chunks.length && seen < limit) {
      const chunk = this.#chunkAt(at);
      seen += chunk.isCompactable ? chunk.items.length : 1;
      if (chunk.isCompactable) this.#compactChunk(chunk, compact);
      at = this.#rebalance(at);
    }
    return this.#firsts[at];
  }

  #compactChunk(chunk: IndexChunk, compact: (history: KeyHistory) => boolean): void {
    const kept = chunk.items.filter((history) => !compact(history));
    if (kept.length < chunk.items.length) chunk.items = kept;
    chunk.isCompactable = kept.some((history) => history.isCompactable);
  }

  #countLiveBefore(key: string): number {
    this.#seek(key);
    let count = 0;
    for (let chunk = 0; chunk < this.#chunk; chunk += 1) count += this.#chunkAt(chunk).live;
    const items = this.#chunks[this.#chunk]?.items ?? [];
    for (let at = 0; at < this.#at; at += 1) if (itemAt(items, at).isLive) count += 1;
    return count;
  }

  /** Finds the first key at or after `key`, and stores its position in `#chunk` and `#at`. */
  #seek(key: string): void {
    const firsts = this.#firsts;
    // Keys often arrive in order.
    if (key > this.#greatest) {
      this.#chunk = Math.max(0, firsts.length - 1);
      this.#at = this.#chunks[this.#chunk]?.items.length ?? 0;
      return;
    }
    let low = 0;
    let high = firsts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((firsts[middle] ?? "") <= key) low = middle + 1;
      else high = middle;
    }
    this.#chunk = low === 0 ? 0 : low - 1;
    const items = this.#chunks[this.#chunk]?.items ?? [];
    low = 0;
    high = items.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (itemAt(items, middle).key < key) low = middle + 1;
      else high = middle;
    }
    this.#at = low;
  }

  /** Inserts at the position that `#seek` has just found for the key. */
  #insert(history: KeyHistory): void {
    if (history.key > this.#greatest) this.#greatest = history.key;
    if (history.isLive) this.#live += 1;
    const chunk = this.#chunks[this.#chunk];
    if (chunk === undefined) {
      this.#chunks.push(newChunk([history]));
      this.#firsts.push(history.key);
      return;
    }
    if (this.#at === 0) this.#firsts[this.#chunk] = history.key;
    history.chunk = chunk;
    chunk.changedAt = history.main;
    if (this.#at === chunk.items.length) chunk.items.push(history);
    else chunk.items.splice(this.#at, 0, history);
    if (history.isLive) chunk.live += 1;
    else chunk.isCompactable = true;
    if (chunk.items.length > CHUNK_MAX) this.#split(chunk);
  }

  /**
   * Splits a full chunk. After an append to the index, it splits at the end instead of the middle, so that sequential
   * keys leave full chunks.
   */
  #split({ items }: IndexChunk): void {
    const isAtEnd = this.#chunk === this.#chunks.length - 1 && this.#at === items.length - 1;
    const cut = isAtEnd ? items.length - 1 : items.length >>> 1;
    this.#chunks.splice(this.#chunk, 1, newChunk(items.slice(0, cut)), newChunk(items.slice(cut)));
    this.#firsts.splice(this.#chunk + 1, 0, itemAt(items, cut).key);
  }

  /** Removes or merges the chunk at `at` after it has lost keys. Returns the next chunk to visit. */
  #rebalance(at: number): number {
    const { items } = this.#chunkAt(at);
    const [first] = items;
    const next = this.#chunks[at + 1]?.items ?? [];
    if (first === undefined) {
      this.#chunks.splice(at, 1);
      this.#firsts.splice(at, 1);
      return at;
    }
    this.#firsts[at] = first.key;
    if (items.length >= CHUNK_SMALL || next.length === 0 || items.length + next.length > CHUNK_MAX / 2)
      return at + 1;
    this.#chunks.splice(at, 2, newChunk([...items, ...next]));
    this.#firsts.splice(at + 1, 1);
    return at;
  }

  #adjustLiveCount(history: KeyHistory, change: 1 | -1, main: number): void {
    history.chunk.changedAt = main;
    this.#live += change;
    history.chunk.live += change;
  }

  #chunkAt(at: number): IndexChunk {
    return must(this.#chunks[at], () => `the index has no chunk ${at}`);
  }
}

function countLiveInChunk(
  chunk: IndexChunk,
  from: number,
  to: number,
  { revision, changes }: RevisionView,
  meter: StepMeter,
): number {
  const isWhole = to - from === chunk.items.length;
  if (isWhole && chunk.changedAt < revision) return chunk.live;
  const isCacheable = isWhole && changes === ALL_CHANGES;
  if (isCacheable && chunk.countedAt === revision) return chunk.counted;
  let count = 0;
  for (let at = from; at < to; at += 1) {
    if (itemAt(chunk.items, at).findLivePosition(revision, changes) !== -1) count += 1;
    meter.add();
  }
  if (isCacheable) {
    chunk.countedAt = revision;
    chunk.counted = count;
  }
  return count;
}

function newChunk(items: KeyHistory[]): IndexChunk {
  const chunk = { items, live: 0, isCompactable: false, changedAt: 0, countedAt: 0, counted: 0 };
  for (const history of items) {
    chunk.changedAt = Math.max(chunk.changedAt, history.main);
    history.chunk = chunk;
    if (history.isLive) chunk.live += 1;
    if (history.isCompactable) chunk.isCompactable = true;
  }
  return chunk;
}

/** Unchecked, because it is in the inner loop of every search. */
const itemAt = (items: readonly KeyHistory[], at: number): KeyHistory => items[at] as KeyHistory;
