/**
 * Revisions that were put lately, in their order: all that are not in the file yet, and of those before them as many as fit
 * into so many bytes. Pure.
 *
 * In two halves: a full young one becomes the old one, and what the old one had is forgotten all at once. Each is a few
 * lists of numbers and values: to keep a revision costs no object, and to find one a search through numbers side by side.
 */
import type { RevisionId, StoredRevision } from "./backend.ts";

/** What a revision takes besides the bytes of its value: its places in the lists, and the engine's parts of an array. */
const REVISION_BYTES = 150;

class Half {
  bytes = 0;
  /** Of each in turn: its main, twice its sub and 1 more for a tombstone, and its value; undefined if it was deleted. */
  readonly #mains: number[] = [];
  readonly #marks: number[] = [];
  readonly #values: (Uint8Array | undefined)[] = [];

  get newestMain(): number {
    return this.#mains.at(-1) ?? 0;
  }

  add(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    this.#mains.push(main);
    this.#marks.push(sub * 2 + (isTombstone ? 1 : 0));
    this.#values.push(value);
    this.bytes += value.length + REVISION_BYTES;
  }

  get(main: number, sub: number): Uint8Array | undefined {
    const place = this.#place(main, sub);
    return this.#isAt(place, main, sub) ? this.#values[place] : undefined;
  }

  delete(main: number, sub: number): void {
    const place = this.#place(main, sub);
    if (this.#isAt(place, main, sub)) this.#values[place] = undefined;
  }

  /** Adds those from `from` on that were not deleted, until there are `most`. */
  collect({ main, sub }: RevisionId, most: number, into: StoredRevision[]): void {
    for (let place = this.#place(main, sub); place < this.#mains.length && into.length < most; place += 1) {
      const value = this.#values[place];
      if (value !== undefined) into.push({ main: this.#mains[place] ?? 0, ...this.#markAt(place), value });
    }
  }

  #isAt(place: number, main: number, sub: number): boolean {
    return this.#mains[place] === main && this.#markAt(place).sub === sub;
  }

  #markAt(place: number): { readonly sub: number; readonly isTombstone: boolean } {
    const mark = this.#marks[place] ?? 0;
    return { sub: Math.floor(mark / 2), isTombstone: mark % 2 === 1 };
  }

  /** Of the revision, or of the first greater one. */
  #place(main: number, sub: number): number {
    const mains = this.#mains;
    let low = 0;
    let high = mains.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const found = mains[middle] ?? 0;
      if (found < main || (found === main && (this.#marks[middle] ?? 0) < sub * 2)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export class RecentRevisions {
  readonly #halfBytes: number;
  #young = new Half();
  #old = new Half();

  /** @param bytesMax Of what the file has, too. */
  constructor(bytesMax: number) {
    this.#halfBytes = bytesMax / 2;
  }

  /** It comes after all others. */
  add(main: number, sub: number, isTombstone: boolean, value: Uint8Array): void {
    this.#young.add(main, sub, isTombstone, value);
  }

  /** Undefined: it was deleted, or is not one of the latest. */
  get(main: number, sub: number): Uint8Array | undefined {
    return this.#young.get(main, sub) ?? this.#old.get(main, sub);
  }

  delete(main: number, sub: number): void {
    this.#young.delete(main, sub);
    this.#old.delete(main, sub);
  }

  /** The first of those from `from` on. */
  slice(from: RevisionId, most: number): readonly StoredRevision[] {
    const slice: StoredRevision[] = [];
    this.#old.collect(from, most, slice);
    this.#young.collect(from, most, slice);
    return slice;
  }

  /** The file has all before the main revision `main`: they may be forgotten. */
  written(main: number): void {
    if (this.#young.bytes < this.#halfBytes || this.#old.newestMain >= main) return;
    this.#old = this.#young;
    this.#young = new Half();
  }
}
