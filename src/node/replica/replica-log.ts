/**
 * The in-memory copy of the stored log that the Raft core reads. Pure.
 *
 * A peer gets a fresh snapshot, not the last saved one. That way the peer needs fewer entries afterwards, and the saved
 * snapshot need not stay in memory (etcd `server/etcdserver/snapshot_merge.go`). The core keeps asking while the
 * snapshot is being built.
 */
import type { ConfState } from "#raft/conf.ts";
import { MemoryStorage } from "#raft/memory-storage.ts";
import { NO_BYTES, type Snapshot } from "#raft/message.ts";
import { UNAVAILABLE } from "#raft/storage.ts";
import type { StoredState } from "./replica-options.ts";

/** An offered snapshot is dropped after this many ticks without a request for it. */
const OFFER_TICKS = 20;

export class ReplicaLog extends MemoryStorage<typeof UNAVAILABLE> {
  /** The snapshot for peers, once it has been requested and built. */
  #offered: Snapshot | undefined = undefined;
  #idleTicks = 0;
  /** Set when the core requests a snapshot that is not available. */
  isSnapshotWanted = false;
  #dropped: number[] = [];

  constructor({ snapshot, hardState, entries }: StoredState) {
    super();
    if (snapshot !== undefined) this.replaceWith(snapshot);
    this.setHardState(hardState);
    this.append(entries);
  }

  override snapshot(): Snapshot | typeof UNAVAILABLE {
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

  /**
   * Drops the offered snapshot if its configuration is outdated, because a new member rejects a snapshot that does not
   * list it.
   */
  withdrawIfOutdated(confState: ConfState): void {
    if (this.#offered?.confState !== confState) this.withdraw();
  }

  tick(): void {
    this.#idleTicks += 1;
    if (this.#idleTicks <= OFFER_TICKS) return;
    this.withdraw();
    this.isSnapshotWanted = false;
  }

  /** Replaces the whole log with a snapshot. */
  replaceWith(snapshot: Snapshot): void {
    this.withdraw();
    this.isSnapshotWanted = false;
    // The snapshot's data is restored into the v2 tree, so the log need not keep it.
    this.applySnapshot({ ...snapshot, data: NO_BYTES });
  }

  /** Discards any entries up to `index`. */
  override compact(index: number): void {
    if (index >= this.firstIndex()) super.compact(index);
  }
}
