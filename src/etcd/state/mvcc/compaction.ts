/**
 * Removes compacted revisions from the index and the backend in slices. Until then they take space but cannot be read.
 * After a crash, the work resumes from the state in the backend. Pure.
 * Source: etcd `server/mvcc/kvstore_compaction.go`.
 */
import type { Backend } from "#etcd/storage/backend.ts";
import {
  decodeRevisionKey,
  encodeRevisionKey,
  FINISHED_COMPACTION,
  SCHEDULED_COMPACTION,
} from "#etcd/storage/revision-key.ts";
import { DeletionQueue } from "./deletion-queue.ts";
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
