/**
 * The entries and snapshot that storage has not confirmed yet. Pure.
 *
 * Once a `Ready` has returned them they are "in progress": not returned again, but readable until storage confirms
 * them. Invariant: offset <= offsetInProgress <= offset + entries.length.
 */
import { assert, must } from "#lib/assert.ts";
import { countEntriesWithin, type Entry, NO_ENTRIES, type Snapshot } from "./message.ts";
import type { RaftLogger } from "./raft-logger.ts";

export class Unstable {
  /** A snapshot received and not yet confirmed by storage. */
  snapshot: Snapshot | undefined = undefined;
  /** The index of `entries[0]`. If storage already has that index, the next write replaces it. */
  offset: number;
  /** Index after the last entry that is being written. */
  offsetInProgress: number;
  #entries: Entry[] = [];
  #snapshotInProgress = false;
  readonly #logger: RaftLogger;

  /** @param offset The index after the last stored entry. */
  constructor(offset: number, logger: RaftLogger) {
    this.offset = offset;
    this.offsetInProgress = offset;
    this.#logger = logger;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Index of the last entry or of the snapshot; undefined if there is neither. */
  lastIndex(): number | undefined {
    if (this.#entries.length > 0) return this.offset + this.#entries.length - 1;
    return this.snapshot?.index;
  }

  /** Returns the term at `index`, if the unstable entries or the snapshot have it. */
  term(index: number): number | undefined {
    if (index >= this.offset) return this.#entries[index - this.offset]?.term;
    return this.snapshot?.index === index ? this.snapshot.term : undefined;
  }

  hasNextEntries(): boolean {
    return this.#entries.length > this.offsetInProgress - this.offset;
  }

  /** Returns the entries that are not in progress yet. */
  nextEntries(): readonly Entry[] {
    return this.hasNextEntries() ? this.#entries.slice(this.offsetInProgress - this.offset) : NO_ENTRIES;
  }

  /** Returns the snapshot unless it is in progress. */
  nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.snapshot;
  }

  /** Marks all entries and the snapshot as in progress. */
  acceptInProgress(): void {
    this.offsetInProgress = this.offset + this.#entries.length;
    this.#snapshotInProgress = this.snapshot !== undefined;
  }

  /**
   * Records that storage has everything up to (`term`, `index`). Ignored if that entry was replaced during the write.
   */
  stableTo(term: number, index: number): void {
    const ours = this.term(index);
    if (ours === undefined) {
      this.#logger.info(() => `entry at index ${index} missing from unstable log; ignoring`);
      return;
    }
    if (index < this.offset) {
      this.#logger.info(() => `entry at index ${index} matched unstable snapshot; ignoring`);
      return;
    }
    if (ours !== term) {
      this.#logger.info(
        () =>
          `entry at (index,term)=(${index},${term}) mismatched with entry at (${index},${ours}) in unstable log; ignoring`,
      );
      return;
    }
    const count = index + 1 - this.offset;
    // Use a new array when possible, so that the old backing store does not keep large entries alive.
    if (count === this.#entries.length) this.#entries = [];
    else this.#entries.splice(0, count);
    this.offset = index + 1;
    this.offsetInProgress = Math.max(this.offsetInProgress, this.offset);
  }

  /** Records that storage has the snapshot at `index`. */
  stableSnapTo(index: number): void {
    if (this.snapshot?.index !== index) return;
    this.snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  /** Replaces everything with a received snapshot. */
  restore(snapshot: Snapshot): void {
    this.offset = snapshot.index + 1;
    this.offsetInProgress = this.offset;
    this.#entries = [];
    this.snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Appends one or more contiguous entries, replacing any at or after their indexes. */
  truncateAndAppend(entries: readonly Entry[]): void {
    const from = must(entries[0], () => "append of no entries to the unstable log").index;
    const end = this.offset + this.#entries.length;
    assert(from <= end, () => `append at ${from} leaves a gap after the unstable log's end ${end}`);
    if (from < end) {
      if (from <= this.offset) {
        this.#logger.info(() => `replace the unstable entries from index ${from}`);
        this.#entries = [];
        this.offset = from;
      } else {
        this.#logger.info(() => `truncate the unstable entries before index ${from}`);
        this.#entries.length = from - this.offset;
      }
      // The replacements are not in progress yet.
      this.offsetInProgress = Math.min(this.offsetInProgress, from);
    }
    for (const entry of entries) {
      const next = this.offset + this.#entries.length;
      assert(entry.index === next, () => `entry ${entry.index} appended instead of ${next}`);
      this.#entries.push(entry);
    }
  }

  /** Copies the entries `[lo, hi)` that fit into `maxBytes`, but at least one. All must be unstable. */
  slice(lo: number, hi: number, maxBytes: number): readonly Entry[] {
    const end = this.offset + this.#entries.length;
    assert(
      this.offset <= lo && lo <= hi && hi <= end,
      () => `unstable slice [${lo}, ${hi}) is outside [${this.offset}, ${end})`,
    );
    const from = lo - this.offset;
    return this.#entries.slice(
      from,
      from + countEntriesWithin(this.#entries, from, hi - this.offset, maxBytes),
    );
  }
}
