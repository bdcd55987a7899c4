/** An in-memory log. Pure. */
import { assert, must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { type ConfState, EMPTY_CONF_STATE } from "./conf.ts";
import {
  countEntriesWithin,
  EMPTY_HARD_STATE,
  type Entry,
  type HardState,
  NO_BYTES,
  type Snapshot,
} from "./message.ts";
import { COMPACTED, type Storage, UNAVAILABLE } from "./storage.ts";

/** @template Missing Set by a subclass that builds its snapshots on request. */
// oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- it is chosen by `extends`, not inferred
export class MemoryStorage<Missing extends typeof UNAVAILABLE = never> implements Storage {
  #hardState: HardState = EMPTY_HARD_STATE;
  #latest: Snapshot = { index: 0, term: 0, confState: EMPTY_CONF_STATE, data: NO_BYTES };
  /** Index and term of the entry before `log[0]`: the last one compacted, or the end of a snapshot. */
  #before = 0;
  #beforeTerm = 0;
  #log: Entry[] = [];

  initialState(): { readonly hardState: HardState; readonly confState: ConfState } {
    return { hardState: this.#hardState, confState: this.#latest.confState };
  }

  firstIndex(): number {
    return this.#before + 1;
  }

  lastIndex(): number {
    return this.#before + this.#log.length;
  }

  term(index: number): number | typeof COMPACTED | typeof UNAVAILABLE {
    if (index < this.#before) return COMPACTED;
    if (index === this.#before) return this.#beforeTerm;
    return this.#log[index - this.#before - 1]?.term ?? UNAVAILABLE;
  }

  entries(
    lo: number,
    hi: number,
    maxBytes: number,
  ): readonly Entry[] | typeof COMPACTED | typeof UNAVAILABLE {
    if (lo <= this.#before) return COMPACTED;
    if (hi > this.lastIndex() + 1) return UNAVAILABLE;
    const from = lo - this.#before - 1;
    return this.#log.slice(from, from + countEntriesWithin(this.#log, from, hi - this.#before - 1, maxBytes));
  }

  snapshot(): Snapshot | Missing {
    return this.#latest;
  }

  setHardState(state: HardState): void {
    this.#hardState = state;
  }

  /** Appends contiguous entries, replacing any at or after their indexes. Skips compacted entries. */
  append(entries: readonly Entry[]): void {
    const fresh = entries.filter((entry) => entry.index > this.#before);
    const first = fresh[0];
    if (first === undefined) return;
    assert(
      first.index <= this.lastIndex() + 1,
      () => `append at ${first.index} leaves a gap after the last index ${this.lastIndex()}`,
    );
    this.#log.length = first.index - this.#before - 1;
    for (const entry of fresh) this.#log.push(entry);
  }

  /** Replaces the whole log. @throws RefusedError snapshot_out_of_date unless newer than the current snapshot. */
  applySnapshot(snapshot: Snapshot): void {
    // A snapshot at index 0 only carries the initial configuration.
    if (this.#latest.index !== 0) this.#checkNewer(snapshot.index);
    this.#latest = snapshot;
    this.#before = snapshot.index;
    this.#beforeTerm = snapshot.term;
    this.#log = [];
  }

  /**
   * Records a snapshot at `index`, which must be in the log. The entries stay until `compact`.
   * @param confState The configuration at `index`. Defaults to the previous snapshot's configuration.
   * @throws RefusedError snapshot_out_of_date unless newer than the current snapshot.
   */
  createSnapshot(index: number, confState: ConfState | undefined, data: Uint8Array): Snapshot {
    this.#checkNewer(index);
    const term = this.term(index);
    assert(
      typeof term === "number",
      () => `snapshot at ${index} is ${term}: the log is [${this.firstIndex()}, ${this.lastIndex()}]`,
    );
    this.#latest = { index, term, confState: confState ?? this.#latest.confState, data };
    return this.#latest;
  }

  /** Discards the entries up to `index`, which must be applied. @throws RefusedError compacted if already gone. */
  compact(index: number): void {
    if (index <= this.#before) {
      throw new RefusedError(
        "compacted",
        `cannot compact to ${index}: the log starts at ${this.firstIndex()}`,
      );
    }
    const last = must(
      this.#log[index - this.#before - 1],
      () => `compact to ${index} is past the last index ${this.lastIndex()}`,
    );
    this.#log = this.#log.slice(index - this.#before);
    this.#before = index;
    this.#beforeTerm = last.term;
  }

  #checkNewer(index: number): void {
    if (index > this.#latest.index) return;
    throw new RefusedError(
      "snapshot_out_of_date",
      `snapshot at ${index} is not newer than the stored snapshot at ${this.#latest.index}`,
    );
  }
}
