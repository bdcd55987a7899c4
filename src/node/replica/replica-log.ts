/**
 * The stored log as the Raft core reads it, in memory. Pure.
 *
 * A snapshot to be sent is one of now, not the last that was kept: the member that gets it then needs few entries, and
 * nobody has to hold the bytes of the last one (etcd `server/etcdserver/snapshot_merge.go`). It takes a while to put
 * together, so the core is told to ask again.
 */
import type { ConfState } from "../raft/conf.ts";
import { MemoryStorage } from "../raft/memory-storage.ts";
import { type Entry, type HardState, NO_BYTES, type Snapshot } from "../raft/message.ts";
import { type COMPACTED, type Storage, UNAVAILABLE } from "../raft/storage.ts";
import type { StoredState } from "./replica-options.ts";

/** Ticks after which a snapshot that nobody asks for again is let go. */
const OFFER_TICKS = 20;

export class ReplicaLog implements Storage {
  readonly #memory = new MemoryStorage();
  /** To be sent; undefined until one is wanted and made. */
  #offered: Snapshot | undefined = undefined;
  #ticksSinceAsked = 0;
  /** The core has asked for a snapshot, and there was none. */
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
    this.#ticksSinceAsked = 0;
    if (offered !== undefined && offered.index + 1 >= this.firstIndex()) return offered;
    this.isSnapshotWanted = true;
    return UNAVAILABLE;
  }

  /** Of snapshots that were let go since the last time that this was asked: what was kept for them may go, too. */
  takeDropped(): readonly number[] {
    const dropped = this.#dropped;
    if (dropped.length > 0) this.#dropped = [];
    return dropped;
  }

  /** Takes a snapshot to be sent, if one is wanted. */
  offer(snapshot: Snapshot): void {
    this.withdraw();
    if (!this.isSnapshotWanted) {
      this.#dropped.push(snapshot.index);
      return;
    }
    this.isSnapshotWanted = false;
    this.#ticksSinceAsked = 0;
    this.#offered = snapshot;
  }

  /** Lets go of the snapshot to be sent: whoever needs one gets another. */
  withdraw(): void {
    if (this.#offered === undefined) return;
    this.#dropped.push(this.#offered.index);
    this.#offered = undefined;
  }

  /** The same with one of another configuration: a member that was added since can take none in which it is not. */
  withdrawUnlessOf(confState: ConfState): void {
    if (this.#offered?.confState !== confState) this.withdraw();
  }

  /** Time passes: bytes that nobody needs are let go. */
  tick(): void {
    this.#ticksSinceAsked += 1;
    if (this.#ticksSinceAsked <= OFFER_TICKS) return;
    this.withdraw();
    this.isSnapshotWanted = false;
  }

  append(entries: readonly Entry[]): void {
    this.#memory.append(entries);
  }

  /** A received snapshot in place of everything. */
  replaceBy(snapshot: Snapshot): void {
    this.withdraw();
    this.isSnapshotWanted = false;
    // The tree has what was in it.
    this.#memory.applySnapshot({ ...snapshot, data: NO_BYTES });
  }

  /** Forgets entries up to `index`, as far as they are still here. */
  compact(index: number): void {
    if (index >= this.firstIndex()) this.#memory.compact(index);
  }
}
