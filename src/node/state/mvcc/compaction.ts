/**
 * Removes what was compacted from index and backend, in slices: until then it takes room, but nobody can read it. What is
 * to be removed is known from the index; after a crash, from the backend alone, as far as it had come. Pure.
 *
 * Source: etcd `server/mvcc/kvstore_compaction.go`.
 */
import type { Backend, RevisionId } from "../../storage/backend/backend.ts";
import { decodeRevisionKey, encodeRevisionKey } from "../../storage/backend/revision-key.ts";
import { type DroppedRevisions, subOf } from "./key-history.ts";
import { type KeyStore, NEVER_COMPACTED } from "./key-store.ts";

const SCHEDULED = "scheduledCompactRev";
const FINISHED = "finishedCompactRev";

/** Histories that are looked at in one slice. */
const SLICE_HISTORIES = 2000;
/** Revisions that are deleted in one, where nobody says otherwise: etcd's default of a batch. */
export const SLICE_DELETES = 1000;

/** What the backend says of the last compaction; NEVER_COMPACTED where it says nothing. */
export const readScheduled = (backend: Backend): number => readMark(backend, SCHEDULED);
export const readFinished = (backend: Backend): number => readMark(backend, FINISHED);

function readMark(backend: Backend, key: string): number {
  const value = backend.get("meta", key);
  return value === undefined ? NEVER_COMPACTED : decodeRevisionKey(value).main;
}

export class Compaction {
  readonly #store: KeyStore;
  /** What is being removed now, and what next: a later one waits. */
  #current: number;
  #scheduled: number;
  /** Up to here all is done. */
  #finished: number;
  #deletedCount = 0;
  /** Where to go on in the index; undefined: it has been gone through. */
  #next: string | undefined;
  /** Gone from the index, still in the backend; the last are deleted first. */
  readonly #dropped: DroppedRevisions[] = [];

  /** @param finished What the backend is rid of. */
  constructor(store: KeyStore, finished: number) {
    this.#store = store;
    this.#current = finished;
    this.#scheduled = finished;
    this.#finished = finished;
  }

  get finished(): number {
    return this.#finished;
  }

  /** Revisions that were removed from the backend since the process began. */
  get deletedCount(): number {
    return this.#deletedCount;
  }

  /** What is older than `revision` is not read any more. */
  schedule(revision: number): void {
    this.#scheduled = revision;
    this.#store.backend.put("meta", SCHEDULED, encodeRevisionKey(revision, 0, false));
  }

  /**
   * @param isHeld Whether somebody reads at a revision that is older than what is kept.
   * @param deletesMax Revisions that are deleted at most.
   * @returns whether there is more to do.
   */
  slice(isHeld: (revision: number) => boolean, deletesMax: number): boolean {
    if (this.#dropped.length > 0) {
      this.#deleteSome(deletesMax);
      return true;
    }
    if (this.#next === undefined) {
      if (this.#current > this.#finished) this.#finish();
      if (this.#scheduled === this.#current) return false;
      this.#current = this.#scheduled;
      this.#next = "";
    }
    if (isHeld(this.#current)) return true;
    const { index } = this.#store;
    this.#next = index.compact(this.#next, SLICE_HISTORIES, (history) =>
      history.compact(this.#current, this.#dropped),
    );
    return true;
  }

  #deleteSome(deletesMax: number): void {
    const some: RevisionId[] = [];
    for (let list = this.#dropped.at(-1); list !== undefined; list = this.#dropped.at(-1)) {
      while (list.length > 0 && some.length < deletesMax) {
        const sub = subOf(list.pop() ?? 0);
        some.push({ main: list.pop() ?? 0, sub });
      }
      if (list.length > 0) break;
      this.#dropped.pop();
    }
    this.#store.backend.deleteRevisions(some);
    this.#deletedCount += some.length;
  }

  #finish(): void {
    this.#finished = this.#current;
    this.#store.backend.put("meta", FINISHED, encodeRevisionKey(this.#finished, 0, false));
  }
}
