/**
 * When a snapshot is made, what for, and which entries may go after it. Pure. Sources: etcd `server/etcdserver/
 * server.go` (triggerSnapshot, snapshot), `snapshot_merge.go`.
 *
 * One snapshot is put together at a time, over some turns. It serves both ends: to be kept, so that the log can be
 * cut, and to be sent to a member that needs what was cut.
 */
import { assert } from "../../lib/assert.ts";
import type { Snapshot } from "../raft/message.ts";
import type { Outbox } from "./effect-queue.ts";
import type { ReplicaLog } from "./replica-log.ts";
import type { ReplicaSettings } from "./replica-options.ts";
import type { Machine } from "./replicated-state.ts";

interface Gathering {
  readonly head: Omit<Snapshot, "data">;
  readonly isToKeep: boolean;
  /** It goes with a database of the very same index, which is kept for it. */
  readonly isForPeers: boolean;
}

export class SnapshotKeeper {
  readonly #options: ReplicaSettings;
  readonly #machine: Machine;
  readonly #log: ReplicaLog;
  readonly #outbox: Outbox;
  /** Of the last one that was begun to be kept, or installed. */
  #lastIndex: number;
  #gathering: Gathering | undefined = undefined;
  #isSaving = false;
  /** Entries in memory up to here may go, when no snapshot is on its way to a member. */
  #compactTo = 0;

  /** @param lastIndex Of the one that was there at the start; 0: none was. */
  constructor(
    options: ReplicaSettings,
    machine: Machine,
    log: ReplicaLog,
    outbox: Outbox,
    lastIndex: number,
  ) {
    this.#options = options;
    this.#machine = machine;
    this.#log = log;
    this.#outbox = outbox;
    this.#lastIndex = lastIndex;
  }

  /** Begins one where enough was applied since the last, or where a member waits for one. */
  begin(): void {
    const { applied, appliedTerm, confState } = this.#machine;
    this.#log.withdrawUnlessOf(confState);
    // First: the next one may be of the same index.
    for (const index of this.#log.takeDropped()) this.#outbox.add({ type: "dropSnapshot", index });
    if (this.#gathering !== undefined) return;
    const isToKeep = !this.#isSaving && applied - this.#lastIndex > this.#options.snapshotCount;
    const isForPeers = this.#log.isSnapshotWanted;
    if (!isToKeep && !isForPeers) return;
    if (isToKeep) this.#lastIndex = applied;
    this.#gathering = { head: { index: applied, term: appliedTerm, confState }, isToKeep, isForPeers };
    const pieces = this.#machine.store.saveChunks();
    this.#outbox.add({ type: "gatherSnapshot", index: applied, pieces, isForPeers });
  }

  gathered(data: Uint8Array): void {
    const gathering = this.#gathering;
    assert(gathering !== undefined, () => "a snapshot was gathered that nobody has asked for");
    this.#gathering = undefined;
    const snapshot = { ...gathering.head, data };
    if (gathering.isForPeers) this.#log.offer(snapshot);
    // One that was received meanwhile is newer, and stored.
    if (!gathering.isToKeep || snapshot.index < this.#lastIndex) return;
    this.#isSaving = true;
    this.#outbox.add({ type: "saveSnapshot", snapshot });
  }

  saved(index: number): void {
    this.#isSaving = false;
    // To 1 at least: a member that starts with nothing must not be given the founders' entries once there is more.
    this.#compactTo = Math.max(1, index - this.#options.snapshotCatchUpEntries);
    this.compact();
    this.#outbox.add({ type: "release", index });
  }

  /** A snapshot of the leader has taken the place of everything. */
  installed(index: number): void {
    this.#lastIndex = index;
    this.#compactTo = 0;
  }

  /** Cuts the log in memory, unless a member that is being sent a snapshot will need what follows it. */
  compact(): void {
    if (this.#compactTo === 0 || this.#options.connections.snapshotsInFlight > 0) return;
    this.#log.compact(this.#compactTo);
    this.#compactTo = 0;
  }
}
