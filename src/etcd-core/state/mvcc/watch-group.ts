/** Watches with the same range and options form a group, so that each event is matched and encoded once. Pure. */

import { type KeyRange, toKeyRange } from "#etcd-api/proto/key-range.ts";
import { IntervalTree } from "./interval-tree.ts";
import type { KeyChange } from "./key-store.ts";

export interface WatchOptions {
  /** A non-empty latin1 string. A watch of all keys starts at "\0". */
  readonly key: string;
  /** An exclusive end greater than the key, empty for a single key, or "\0" for an unbounded range. */
  readonly rangeEnd: string;
  /** 0 means the next revision. A past revision replays the history first. */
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

export const toGroupKind = ({ key, rangeEnd, noPut, noDelete, prevKv }: WatchOptions): GroupKind => ({
  range: toKeyRange(key, rangeEnd),
  noPut,
  noDelete,
  prevKv,
});

export const passesFilters = (kind: GroupKind, { isTombstone }: KeyChange): boolean =>
  isTombstone ? !kind.noDelete : !kind.noPut;

/** Groups, indexed by their key range. */
export class GroupIndex<T extends { readonly kind: GroupKind }> {
  readonly #byKey = new Map<string, T[]>();
  readonly #byRange = new IntervalTree<T[]>();

  get(kind: GroupKind): T | undefined {
    return this.#getGroups(kind.range)?.find((group) => isSame(group.kind, kind));
  }

  /** The index must not have a group of the same kind. */
  add(group: T): void {
    const { range } = group.kind;
    const groups = this.#getGroups(range);
    if (groups !== undefined) groups.push(group);
    else if (range.isSingle) this.#byKey.set(range.start, [group]);
    else this.#byRange.set(range.start, range.end, [group]);
  }

  delete(group: T): void {
    const { range } = group.kind;
    const groups = this.#getGroups(range) ?? [];
    groups.splice(groups.indexOf(group), 1);
    if (groups.length > 0) return;
    if (range.isSingle) this.#byKey.delete(range.start);
    else this.#byRange.delete(range.start, range.end);
  }

  all(): readonly T[] {
    const all = [...this.#byKey.values()].flat();
    this.#byRange.forEach((_start, _end, groups) => all.push(...groups));
    return all;
  }

  /** Visits every group whose range contains the key. */
  forEachContaining(key: string, visit: (group: T) => void): void {
    if (this.#byKey.size > 0) for (const group of this.#byKey.get(key) ?? []) visit(group);
    if (this.#byRange.size === 0) return;
    this.#byRange.visitContaining(key, (groups) => {
      for (const group of groups) visit(group);
      return true;
    });
  }

  #getGroups({ isSingle, start, end }: KeyRange): T[] | undefined {
    return isSingle ? this.#byKey.get(start) : this.#byRange.get(start, end);
  }
}

const isSame = (a: GroupKind, b: GroupKind): boolean =>
  a.noPut === b.noPut && a.noDelete === b.noDelete && a.prevKv === b.prevKv;
