/**
 * Removes compacted revisions from the index and the backend in slices. Until then they take space but cannot be read.
 * After a crash, the work resumes from the state in the backend. Pure.
 * Source: etcd `server/mvcc/kvstore_compaction.go`.
 */
import type { Backend, RevisionId } from "#etcd-core/storage/backend.ts";
import {
  compareRevisions,
  decodeRevisionKey,
  encodeRevisionKey,
  FINISHED_COMPACTION,
  SCHEDULED_COMPACTION,
} from "#etcd-core/storage/revision-key.ts";
import { Heap, type HeapItem } from "#lib/heap.ts";
import { type DroppedRevisions, unpackSub } from "./key-history.ts";
import { type KeyStore, NEVER_COMPACTED } from "./key-store.ts";

/** A slice that scans the index visits this many keys for each revision that a deleting slice may remove. */
const HISTORIES_PER_DELETE = 2;
/** The default number of revisions deleted in one slice, which is etcd's batch size. */
export const SLICE_DELETES = 1000;

/** Returns the revision of the last requested compaction, or NEVER_COMPACTED. */
export const readScheduled = (backend: Backend): number => readMark(backend, SCHEDULED_COMPACTION);
/** Returns the revision of the last completed compaction, or NEVER_COMPACTED. */
export const readFinished = (backend: Backend): number => readMark(backend, FINISHED_COMPACTION);

function readMark(backend: Backend, key: string): number {
  const value = backend.get("meta", key);
  return value === undefined ? NEVER_COMPACTED : decodeRevisionKey(value).main;
}

export class Compaction {
  readonly #store: KeyStore;
  /** The revision of the running compaction. A later one waits in `#scheduled`. */
  #current: number;
  #scheduled: number;
  #finished: number;
  #deletedCount = 0;
  /** The key at which the index scan resumes, or undefined once the scan is complete. */
  #next: string | undefined;
  readonly #dropped = new DeletionQueue();

  /** @param finished The revision of the last completed compaction. */
  constructor(store: KeyStore, finished: number) {
    this.#store = store;
    this.#current = finished;
    this.#scheduled = finished;
    this.#finished = finished;
  }

  get finished(): number {
    return this.#finished;
  }

  /** The number of revisions that this instance has deleted from the backend. */
  get deletedCount(): number {
    return this.#deletedCount;
  }

  schedule(revision: number): void {
    this.#scheduled = revision;
    this.#store.backend.put("meta", SCHEDULED_COMPACTION, encodeRevisionKey(revision, 0, false));
  }

  /**
   * Does one slice of the work, and returns whether there is more to do.
   * @param isPinned Whether a reader still needs a revision older than the given one.
   */
  runSlice(isPinned: (revision: number) => boolean, deletesMax: number): boolean {
    if (this.#next === undefined) {
      // Deleting starts after the scan, because only then is the order of all revisions known.
      if (!this.#dropped.isEmpty) {
        this.#deleteSome(deletesMax);
        return true;
      }
      if (this.#current > this.#finished) this.#finish();
      if (this.#scheduled === this.#current) return false;
      this.#current = this.#scheduled;
      this.#next = "";
    }
    if (isPinned(this.#current)) return true;
    const { index } = this.#store;
    this.#next = index.compact(this.#next, deletesMax * HISTORIES_PER_DELETE, (history) =>
      history.compact(this.#current, this.#dropped),
    );
    return true;
  }

  #deleteSome(deletesMax: number): void {
    const some = this.#dropped.take(deletesMax);
    this.#store.backend.deleteRevisions(some);
    this.#deletedCount += some.length;
  }

  #finish(): void {
    this.#finished = this.#current;
    this.#store.backend.put("meta", FINISHED_COMPACTION, encodeRevisionKey(this.#finished, 0, false));
  }
}

/** The oldest remaining revision of one key, and its position in the key's list. */
interface Cursor extends HeapItem {
  readonly list: DroppedRevisions;
  position: number;
  main: number;
  sub: number;
}

/**
 * The revisions that have left the index but are still in the backend. They leave the queue oldest first, for two
 * reasons. First, a restart, a snapshot and a hash all treat a key's newest stored revision as its state, so a
 * tombstone must outlive the values that it hides. Second, the backend stores revisions in this order, so it rewrites
 * each page once instead of once for each key on the page.
 */
class DeletionQueue {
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
