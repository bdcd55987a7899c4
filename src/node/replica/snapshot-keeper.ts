/**
 * Decides when to take a snapshot and how far to compact the log. Pure. Source: etcd `server/etcdserver/server.go`
 * (triggerSnapshot, snapshot), `snapshot_merge.go`.
 *
 * One snapshot is built at a time, over several turns. It may be saved to disk, sent to a lagging peer, or both.
 */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { assert } from "#lib/assert.ts";
import { type Entry, payloadSize, type Snapshot } from "#raft/message.ts";
import type { ReplicaContext } from "./replica-context.ts";

/**
 * Unlike etcd, we also save a snapshot after this many bytes of entries. Otherwise each start would have to read up to
 * `--snapshot-count` large entries. After a snapshot, `--snapshot-catchup-entries` stay in memory, whatever their size.
 */
const ENTRY_BYTES_MAX = 32 * 2 ** 20;

interface Gathering {
  readonly head: Omit<Snapshot, "data">;
  readonly shouldSave: boolean;
  /** If set, the driver holds a database view at the same index. */
  readonly isForPeers: boolean;
}

export class SnapshotKeeper {
  readonly #context: ReplicaContext;
  /** The index of the last snapshot that was installed, or started in order to be saved. */
  #lastIndex: number;
  /** The size of the entries applied since then. */
  #entryBytes = 0;
  /**
   * The size of the last snapshot. The next size-triggered snapshot waits for at least as many bytes of entries, which
   * bounds the cost of saving a large v2 tree.
   */
  #snapshotBytes = 0;
  #gathering: Gathering | undefined = undefined;
  #isSaving = false;
  /** The index to compact the log to once no snapshot is being sent, or 0. */
  #compactTo = 0;

  constructor(context: ReplicaContext) {
    this.#context = context;
    this.#lastIndex = context.state.applied;
  }

  onApplied(entries: readonly Entry[]): void {
    this.#entryBytes += payloadSize(entries);
  }

  /**
   * Drops applied entries from memory if this member is a leader without peers. Once its log has been compacted, a new
   * member needs a snapshot anyway. If the entries stayed until the next snapshot, only a full garbage collection could
   * free them.
   */
  dropUnneededEntries(): void {
    const { core, state, log } = this.#context;
    if (core.raft.role !== "leader" || log.firstIndex() === 1 || this.#hasPeers) return;
    log.compact(Math.min(state.applied, log.lastIndex()));
  }

  /** Starts a snapshot after enough entries or a new storage version, or if a peer needs one. */
  startIfDue(): void {
    const { settings, state, log, effects } = this.#context;
    const { applied, appliedTerm, confState } = state;
    log.withdrawIfOutdated(confState);
    // Drop old snapshots first, because the next one may have the same index.
    for (const index of log.takeDropped()) effects.add({ type: "dropSnapshot", index });
    if (this.#gathering !== undefined) return;
    const { snapshotCount, snapshotCountSince36 = snapshotCount } = settings;
    const count = isVersionAtLeast(state.cluster.version, "3.6") ? snapshotCountSince36 : snapshotCount;
    const isDue =
      applied - this.#lastIndex > count ||
      this.#entryBytes > Math.max(ENTRY_BYTES_MAX, this.#snapshotBytes) ||
      // Another version may be started on this data next, and it could not replay the entries from before the version
      // change.
      state.storageChangedAt > this.#lastIndex;
    const shouldSave = isDue && !this.#isSaving;
    const isForPeers = log.isSnapshotWanted;
    if (!shouldSave && !isForPeers) return;
    if (shouldSave) this.#countFrom(applied);
    this.#gathering = { head: { index: applied, term: appliedTerm, confState }, shouldSave, isForPeers };
    const pieces = state.store.saveChunks();
    effects.add({ type: "gatherSnapshot", index: applied, pieces, isForPeers });
  }

  onGathered(data: Uint8Array): void {
    const gathering = this.#gathering;
    assert(gathering !== undefined, () => "a snapshot was gathered without being requested");
    this.#gathering = undefined;
    this.#snapshotBytes = data.length;
    const snapshot = { ...gathering.head, data };
    if (gathering.isForPeers) this.#context.log.offer(snapshot);
    // A newer snapshot may have been received and stored in the meantime.
    if (!gathering.shouldSave || snapshot.index < this.#lastIndex) return;
    this.#isSaving = true;
    this.#context.effects.add({ type: "saveSnapshot", snapshot });
  }

  onSaved(index: number): void {
    this.#isSaving = false;
    // A member without peers need not keep any entries, because a new member starts from a snapshot.
    const kept = this.#hasPeers ? this.#context.settings.snapshotCatchUpEntries : 0;
    // Compact at least entry 1, so that an empty member gets a snapshot rather than the founding entries.
    this.#compactTo = Math.max(1, index - kept);
    this.compact();
    this.#context.effects.add({ type: "release", index });
  }

  /** Call after a snapshot from the leader was installed. */
  onInstalled(index: number): void {
    this.#countFrom(index);
    this.#compactTo = 0;
  }

  /** Compacts the in-memory log, unless a peer is receiving a snapshot and will need the entries after it. */
  compact(): void {
    if (this.#compactTo === 0 || this.#context.settings.connections.snapshotsInFlight > 0) return;
    this.#context.log.compact(this.#compactTo);
    this.#compactTo = 0;
  }

  get #hasPeers(): boolean {
    return this.#context.state.cluster.memberCount > 1;
  }

  #countFrom(index: number): void {
    this.#lastIndex = index;
    this.#entryBytes = 0;
  }
}
