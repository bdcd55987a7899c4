/**
 * The stored entries followed by the unstable ones (`unstable.ts`), as one log. Pure.
 *
 * Invariant: applied <= applying <= committed <= lastIndex.
 */
import { assert } from "#lib/assert.ts";
import { type Entry, entriesSize, NO_ENTRIES, type Snapshot } from "./message.ts";
import type { RaftLogger } from "./raft-logger.ts";
import { COMPACTED, type Storage, UNAVAILABLE } from "./storage.ts";
import { Unstable } from "./unstable.ts";

type Unknown = typeof COMPACTED | typeof UNAVAILABLE;

export class RaftLog {
  readonly unstable: Unstable;
  /** Highest index known to be stored by a quorum. */
  committed: number;
  /** Highest index handed out to be applied. */
  applying: number;
  /** Highest index known to be applied. */
  applied: number;
  readonly #storage: Storage;
  readonly #logger: RaftLogger;
  /** No more entries are handed out while this many bytes are being applied. */
  readonly applyingBytesMax: number;
  #applyingBytes = 0;
  #applyingPaused = false;

  constructor(storage: Storage, logger: RaftLogger, applyingBytesMax: number) {
    const first = storage.firstIndex();
    const last = storage.lastIndex();
    assert(last >= first - 1, () => `stored log ends at ${last}, before it starts at ${first}`);
    this.#storage = storage;
    this.#logger = logger;
    this.applyingBytesMax = applyingBytesMax;
    this.unstable = new Unstable(last + 1, logger);
    // Only applied entries are ever compacted.
    this.committed = first - 1;
    this.applying = first - 1;
    this.applied = first - 1;
  }

  firstIndex(): number {
    const { snapshot } = this.unstable;
    return snapshot === undefined ? this.#storage.firstIndex() : snapshot.index + 1;
  }

  lastIndex(): number {
    return this.unstable.lastIndex() ?? this.#storage.lastIndex();
  }

  /** Returns the term of the last entry, or else of the snapshot, or else 0. */
  lastTerm(): number {
    const last = this.lastIndex();
    const term = this.term(last);
    assert(typeof term === "number", () => `term of the last entry ${last} is ${term}`);
    return term;
  }

  term(index: number): number | Unknown {
    const unstable = this.unstable.term(index);
    if (unstable !== undefined) return unstable;
    // The term of firstIndex - 1 is kept after its entry is compacted, because appends are matched against it.
    if (index + 1 < this.firstIndex()) return COMPACTED;
    if (index > this.lastIndex()) return UNAVAILABLE;
    return this.#storage.term(index);
  }

  /** Returns the term at `index`, or 0 if it is unknown. No entry has term 0. */
  termOrZero(index: number): number {
    const term = this.term(index);
    return typeof term === "number" ? term : 0;
  }

  matchTerm(term: number, index: number): boolean {
    return this.term(index) === term;
  }

  /** True if a log ending in (`term`, `index`) is at least as up to date as this one (paper, 5.4.1). */
  isUpToDate(term: number, index: number): boolean {
    const ours = this.lastTerm();
    return term > ours || (term === ours && index >= this.lastIndex());
  }

  /**
   * Appends a leader's entries after (`prevTerm`, `prevIndex`), and advances the commit index to at most `commit`.
   * Matching entries are left alone, because the message may be stale (paper, 5.3).
   * @returns The index of the last given entry, or undefined if this log lacks the preceding entry.
   */
  maybeAppend(
    prevTerm: number,
    prevIndex: number,
    entries: readonly Entry[],
    commit: number,
  ): number | undefined {
    if (!this.matchTerm(prevTerm, prevIndex)) return undefined;
    const last = prevIndex + entries.length;
    const conflict = this.findConflict(entries);
    if (conflict !== 0) {
      assert(
        conflict > this.committed,
        () => `entry ${conflict} conflicts with a committed entry [committed(${this.committed})]`,
      );
      this.append(conflict === prevIndex + 1 ? entries : entries.slice(conflict - prevIndex - 1));
    }
    this.commitTo(Math.min(commit, last));
    return last;
  }

  /** Appends entries, replacing any at or after their indexes. Returns the last index. */
  append(entries: readonly Entry[]): number {
    const first = entries[0];
    if (first !== undefined) {
      assert(
        first.index > this.committed,
        () => `append at ${first.index} would replace committed entries [committed(${this.committed})]`,
      );
      this.unstable.truncateAndAppend(entries);
    }
    return this.lastIndex();
  }

  /** Returns the index of the first entry that is missing or has a different term, or 0. */
  findConflict(entries: readonly Entry[]): number {
    for (const { index, term } of entries) {
      if (this.matchTerm(term, index)) continue;
      if (index <= this.lastIndex()) {
        this.#logger.info(
          () =>
            `found conflict at index ${index} [existing term: ${this.termOrZero(index)}, conflicting term: ${term}]`,
        );
      }
      return index;
    }
    return 0;
  }

  /**
   * Finds the last point at which this log could match a log that contains (`term`, `index`): the highest index up to
   * `index` with a term of at most `term`. Terms never decrease, so no later entry can match.
   * @returns That index and its term, which is 0 if unknown.
   */
  findConflictByTerm(index: number, term: number): { readonly index: number; readonly term: number } {
    for (let at = index; at > 0; at -= 1) {
      const ours = this.term(at);
      if (typeof ours !== "number") return { index: at, term: 0 };
      if (ours <= term) return { index: at, term: ours };
    }
    return { index: 0, term: 0 };
  }

  /** True while a received snapshot is not known to be stored: the state machine is then behind this log. */
  hasSnapshotPending(): boolean {
    return this.unstable.snapshot !== undefined;
  }

  /**
   * Whether there are committed entries to hand out.
   * @param allowUnstable Whether entries may be applied before this member has stored them.
   */
  hasNextCommitted(allowUnstable: boolean): boolean {
    // A pending snapshot must be applied before the entries that follow it.
    if (this.#applyingPaused || this.hasSnapshotPending()) return false;
    return this.applying < this.#appliableIndex(allowUnstable);
  }

  /** Returns the next committed entries that fit into `applyingBytesMax`, but at least one. */
  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return NO_ENTRIES;
    const room = this.applyingBytesMax - this.#applyingBytes;
    assert(room > 0, () => `room to apply entries is ${room} of ${this.applyingBytesMax} but not paused`);
    const entries = this.slice(this.applying + 1, this.#appliableIndex(allowUnstable) + 1, room);
    assert(
      typeof entries !== "string",
      () => `entries after ${this.applying} were compacted before they were applied`,
    );
    return entries;
  }

  /** Records that entries up to `index`, totalling `bytes`, were handed out to be applied. */
  acceptApplying(index: number, bytes: number, allowUnstable: boolean): void {
    assert(
      this.applying <= index && index <= this.committed,
      () =>
        `applying(${index}) is out of range [prevApplying(${this.applying}), committed(${this.committed})]`,
    );
    this.applying = index;
    this.#applyingBytes += bytes;
    // Also pause if entries remain, since that means the next one did not fit.
    this.#applyingPaused =
      this.#applyingBytes >= this.applyingBytesMax || index < this.#appliableIndex(allowUnstable);
  }

  /** Records that entries up to `index`, totalling `bytes`, were applied. */
  appliedTo(index: number, bytes: number): void {
    assert(
      this.applied <= index && index <= this.committed,
      () => `applied(${index}) is out of range [prevApplied(${this.applied}), committed(${this.committed})]`,
    );
    this.applied = index;
    this.applying = Math.max(this.applying, index);
    // Clamp at 0, because the count is not exact: entries that a snapshot skipped are never reported.
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#applyingPaused = this.#applyingBytes >= this.applyingBytesMax;
  }

  /** Advances the commit index. A lower index is ignored. */
  commitTo(index: number): void {
    if (index <= this.committed) return;
    assert(
      index <= this.lastIndex(),
      () =>
        `tocommit(${index}) is out of range [lastIndex(${this.lastIndex()})]. Was the raft log corrupted, truncated, or lost?`,
    );
    this.committed = index;
  }

  /** Advances the commit index to `index` if that entry is from `term` (paper, 5.4.2). Returns whether it advanced. */
  maybeCommit(term: number, index: number): boolean {
    if (index <= this.committed || !this.matchTerm(term, index)) return false;
    this.commitTo(index);
    return true;
  }

  /** The snapshot to send to a member that is too far behind. */
  snapshot(): Snapshot | typeof UNAVAILABLE {
    return this.unstable.snapshot ?? this.#storage.snapshot();
  }

  /** Replaces the whole log with a received snapshot. */
  restore(snapshot: Snapshot): void {
    this.#logger.info(
      () =>
        `log [${this.describe()}] starts to restore snapshot [index: ${snapshot.index}, term: ${snapshot.term}]`,
    );
    this.committed = snapshot.index;
    this.unstable.restore(snapshot);
  }

  /** Returns the entries from `lo` on that fit into `maxBytes`, but at least one if there are any. */
  entries(lo: number, maxBytes: number): readonly Entry[] | typeof COMPACTED {
    return lo > this.lastIndex() ? NO_ENTRIES : this.slice(lo, this.lastIndex() + 1, maxBytes);
  }

  /** Returns the entries `[lo, hi)` that fit into `maxBytes`, but at least one. */
  slice(lo: number, hi: number, maxBytes: number): readonly Entry[] | typeof COMPACTED {
    assert(
      lo <= hi && hi <= this.lastIndex() + 1,
      () => `slice [${lo}, ${hi}) is outside the log [${this.firstIndex()}, ${this.lastIndex()}]`,
    );
    if (lo < this.firstIndex()) return COMPACTED;
    if (lo === hi) return NO_ENTRIES;
    const { offset } = this.unstable;
    if (lo >= offset) return this.unstable.slice(lo, hi, maxBytes);

    const cut = Math.min(hi, offset);
    const stored = this.#storage.entries(lo, cut, maxBytes);
    assert(stored !== UNAVAILABLE, () => `entries [${lo}, ${cut}) are unavailable from storage`);
    if (stored === COMPACTED || hi <= offset || stored.length < cut - lo) return stored;
    const room = maxBytes - entriesSize(stored);
    if (room <= 0) return stored;
    const rest = this.unstable.slice(offset, hi, room);
    // `unstable.slice` returns one entry even if it does not fit.
    return rest.length === 1 && entriesSize(rest) > room ? stored : stored.concat(rest);
  }

  describe(): string {
    const { committed, applied, applying, unstable } = this;
    return (
      `committed=${committed}, applied=${applied}, applying=${applying}, unstable.offset=${unstable.offset}, ` +
      `unstable.offsetInProgress=${unstable.offsetInProgress}, len(unstable.Entries)=${unstable.length}`
    );
  }

  #appliableIndex(allowUnstable: boolean): number {
    return allowUnstable ? this.committed : Math.min(this.committed, this.unstable.offset - 1);
  }
}
