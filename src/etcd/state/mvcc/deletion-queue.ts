/**
 * The revisions that have left the index but are still in the backend. Pure.
 *
 * They leave the queue oldest first, for two reasons. First, a restart, a snapshot and a hash all treat a key's newest
 * stored revision as its state, so a tombstone must outlive the values that it hides. Second, the backend stores
 * revisions in this order, so it rewrites each page once instead of once for each key on the page.
 */

import type { RevisionId } from "#etcd/storage/backend.ts";
import { compareRevisions } from "#etcd/storage/revision-key.ts";
import { Heap, type HeapItem } from "#lib/heap.ts";
import { type DroppedRevisions, unpackSub } from "./key-history.ts";

/** The oldest remaining revision of one key, and its position in the key's list. */
interface Cursor extends HeapItem {
  readonly list: DroppedRevisions;
  position: number;
  main: number;
  sub: number;
}

export class DeletionQueue {
  readonly #cursors = new Heap<Cursor>((a, b) => compareRevisions(a, b) < 0);

  get isEmpty(): boolean {
    return this.#cursors.size === 0;
  }

  /** Adds the revisions of one key, without copying them. */
  push(list: DroppedRevisions): void {
    this.#moveTo({ list, position: 0, main: 0, sub: 0, heapIndex: -1 }, 0);
  }

  /** Removes and returns the oldest `count` revisions, or all if there are fewer. */
  take(count: number): RevisionId[] {
    const taken: RevisionId[] = [];
    while (taken.length < count) {
      const oldest = this.#cursors.top;
      if (oldest === undefined) break;
      taken.push({ main: oldest.main, sub: oldest.sub });
      this.#moveTo(oldest, oldest.position + 3);
    }
    return taken;
  }

  #moveTo(cursor: Cursor, position: number): void {
    const { list } = cursor;
    if (position >= list.length) {
      this.#cursors.remove(cursor);
      return;
    }
    cursor.position = position;
    cursor.main = list[position] ?? 0;
    cursor.sub = unpackSub(list[position + 1] ?? 0);
    this.#cursors.set(cursor);
  }
}
