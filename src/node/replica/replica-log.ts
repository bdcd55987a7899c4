/**
 * The in-memory copy of the stored log that the Raft core reads. Pure.
 *
 * A peer gets a fresh snapshot, not the last saved one. The peer then needs fewer entries, and the saved snapshot need
 * not stay in memory (etcd `server/etcdserver/snapshot_merge.go`). The core retries while the snapshot is being built.
 */
import type { ConfState } from "#raft/conf.ts";
import { MemoryStorage } from "#raft/memory-storage.ts";
import { type Entry, type HardState, NO_BYTES, type Snapshot } from "#raft/message.ts";
import { type COMPACTED, type Storage, UNAVAILABLE } from "#raft/storage.ts";
import type { StoredState } from "./replica-options.ts";

/** An offered snapshot is dropped after this many ticks without a request for it. */
const OFFER_TICKS = 20;

export class ReplicaLog implements Storage {
  readonly #memory = new MemoryStorage();
  /** The snapshot for peers, once it has been requested and built. */
  #offered: Snapshot | undefined = undefined;
  #idleTicks = 0;
  /** Set when the core requests a snapshot that is not available. */
  isSnapshotWanted = false;
  #dropped: number[] = [];

  constructor({ snapshot, hardState, entries }: StoredState) {
    if (snapshot !== undefined) this.replaceBy(snapshot);
    this.#memory.setHardState(hardState);
    this.#memory.append(entries);
  }

  initialState(): { readonly hardState: HardState; readonly confState: ConfState } {
    return this.#memory.initialState();
  }

  firstIndex(): number {
    return this.#memory.firstIndex();
  }

  lastIndex(): number {
    return this.#memory.lastIndex();
  }

  term(index: number): number | typeof COMPACTED | typeof UNAVAILABLE {
    return this.#memory.term(index);
  }

  entries(
    lo: number,
    hi: number,
    maxBytes: number,
  ): readonly Entry[] | typeof COMPACTED | typeof UNAVAILABLE {
    return this.#memory.entries(lo, hi, maxBytes);
  }

  snapshot(): Snapshot | typeof UNAVAILABLE {
    const offered = this.#offered;
    this.#idleTicks = 0;
    if (offered !== undefined && offered.index + 1 >= this.firstIndex()) return offered;
    this.isSnapshotWanted = true;
    return UNAVAILABLE;
  }

  /** Returns the indexes of the snapshots dropped since the last call, so that their database views can be closed. */
  takeDropped(): readonly number[] {
    const dropped = this.#dropped;
    if (dropped.length > 0) this.#dropped = [];
    return dropped;
  }

  /** Offers a snapshot to the core, if it still wants one. */
  offer(snapshot: Snapshot): void {
    this.withdraw();
    if (!this.isSnapshotWanted) {
      this.#dropped.push(snapshot.index);
      return;
    }
    this.isSnapshotWanted = false;
    this.#idleTicks = 0;
    this.#offered = snapshot;
  }

  /** Drops the offered snapshot. */
  withdraw(): void {
    if (this.#offered === undefined) return;
    this.#dropped.push(this.#offered.index);
    this.#offered = undefined;
  }

  /** Drops a snapshot with an outdated configuration. A new member rejects a snapshot that does not list it. */
  withdrawIfOutdated(confState: ConfState): void {
    if (this.#offered?.confState !== confState) this.withdraw();
  }

  tick(): void {
    this.#idleTicks += 1;
    if (this.#idleTicks <= OFFER_TICKS) return;
    this.withdraw();
    this.isSnapshotWanted = false;
  }

  append(entries: readonly Entry[]): void {
    this.#memory.append(entries);
  }

  /** Replaces the whole log with a snapshot. */
  replaceBy(snapshot: Snapshot): void {
    this.withdraw();
    this.isSnapshotWanted = false;
    // The data is already in the tree.
    this.#memory.applySnapshot({ ...snapshot, data: NO_BYTES });
  }

  /** Discards any entries up to `index`. */
  compact(index: number): void {
    if (index >= this.firstIndex()) this.#memory.compact(index);
  }
}
