/** The core's read-only view of the stored log. Pure. The caller performs the writes that a `Ready` requests. */
import type { ConfState } from "./conf.ts";
import type { Entry, HardState, Snapshot } from "./message.ts";

/** The requested index precedes the first stored entry. */
export const COMPACTED = "compacted";

/** The requested entry is past the end of the log, or the snapshot is still being built. */
export const UNAVAILABLE = "unavailable";

/**
 * The stored log: one snapshot and the entries after it. All methods return at once, from memory. Indexes run from
 * `firstIndex` to `lastIndex` without gaps, and an empty log has `lastIndex === firstIndex - 1`.
 */
export interface Storage {
  /** Returns the state stored before a restart. Both parts are empty for a new member. */
  initialState(): { readonly hardState: HardState; readonly confState: ConfState };

  /**
   * Returns the entries `[lo, hi)` that fit into `maxBytes` (see `entrySize`), but at least one. The caller may keep
   * the array, because the storage never changes it.
   */
  entries(lo: number, hi: number, maxBytes: number): readonly Entry[] | typeof COMPACTED | typeof UNAVAILABLE;

  /** Returns the term of the entry at `index`. It is also known for `firstIndex - 1`, where the snapshot ends. */
  term(index: number): number | typeof COMPACTED | typeof UNAVAILABLE;

  firstIndex(): number;
  lastIndex(): number;

  /** Returns the newest snapshot, or `unavailable` while one is being built. The core then asks again later. */
  snapshot(): Snapshot | typeof UNAVAILABLE;
}
