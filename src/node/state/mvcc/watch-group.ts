/**
 * All who watch the same thing in the same way: what happens is encoded and looked up for a group, however many they are.
 * Pure.
 */

import { type KeyRange, keyRange } from "../../../wire/proto/key-range.ts";
import { IntervalTree } from "./interval-tree.ts";
import type { Change } from "./key-store.ts";

export interface WatchOptions {
  /** A latin1 string, not empty: who watches all gives "\0". */
  readonly key: string;
  /** Exclusive; empty: the one key; "\0": without end. Else greater than the key. */
  readonly rangeEnd: string;
  /** 0 or more than the current one: from then on. Else the events since then are told first. */
  readonly startRevision: number;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
}

export interface GroupKind {
  readonly range: KeyRange;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
}

export const kindOf = ({ key, rangeEnd, noPut, noDelete, prevKv }: WatchOptions): GroupKind => ({
  range: keyRange(key, rangeEnd),
  noPut,
  noDelete,
  prevKv,
});

/** Whether a watch of this kind sees such a change. */
export const sees = (kind: GroupKind, { isTombstone }: Change): boolean =>
  isTombstone ? !kind.noDelete : !kind.noPut;

/** Groups by what they watch. */
export class GroupIndex<T extends { readonly kind: GroupKind }> {
  readonly #byKey = new Map<string, T[]>();
  readonly #byRange = new IntervalTree<T[]>();

  /** The one of this very kind. */
  get(kind: GroupKind): T | undefined {
    return this.#at(kind.range)?.find((group) => isSame(group.kind, kind));
  }

  /** One of a kind that is not there. */
  add(group: T): void {
    const { range } = group.kind;
    const there = this.#at(range);
    if (there !== undefined) there.push(group);
    else if (range.isSingle) this.#byKey.set(range.start, [group]);
    else this.#byRange.set(range.start, range.end, [group]);
  }

  delete(group: T): void {
    const { range } = group.kind;
    const there = this.#at(range) ?? [];
    there.splice(there.indexOf(group), 1);
    if (there.length > 0) return;
    if (range.isSingle) this.#byKey.delete(range.start);
    else this.#byRange.delete(range.start, range.end);
  }

  all(): readonly T[] {
    const all = [...this.#byKey.values()].flat();
    this.#byRange.forEach((_start, _end, groups) => all.push(...groups));
    return all;
  }

  /** All groups whose range the key is in. */
  forEachAround(key: string, visit: (group: T) => void): void {
    if (this.#byKey.size > 0) for (const group of this.#byKey.get(key) ?? []) visit(group);
    if (this.#byRange.size === 0) return;
    this.#byRange.visitAround(key, (groups) => {
      for (const group of groups) visit(group);
      return true;
    });
  }

  #at({ isSingle, start, end }: KeyRange): T[] | undefined {
    return isSingle ? this.#byKey.get(start) : this.#byRange.get(start, end);
  }
}

const isSame = (a: GroupKind, b: GroupKind): boolean =>
  a.noPut === b.noPut && a.noDelete === b.noDelete && a.prevKv === b.prevKv;
