/**
 * Computes the keyspace hashes that members compare. The hashes of recent compactions are stored, so that members that
 * compact at different times can still be compared. Source: etcd `server/mvcc/hash.go`,
 * `server/mvcc/kvstore_compaction.go`.
 */

import type { Logger } from "pino";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { BackendView } from "#etcd-core/storage/backend.ts";
import { isUpgraded } from "#lib/start-thread.ts";
import type { KeyspaceHash } from "#node/peer/interfaces.ts";
import type { DatabaseReads } from "./database-reads.ts";

/** The number of compaction hashes to store (etcd hashStorageMaxSize). The oldest is dropped. */
const KEPT_MAX = 10;

/** The hash of the keyspace up to a compacted revision. */
export interface CompactionHash {
  readonly revision: number;
  /** The previous compact revision, or -1. */
  readonly compactRevision: number;
  readonly hash: number;
}

export class KeyspaceHashes {
  readonly #machine: () => V3Machine;
  readonly #reads: DatabaseReads;
  readonly #log: Logger;
  #kept: readonly CompactionHash[] = [];
  #latest = Promise.resolve();
  #isStoring = false;

  constructor(machine: () => V3Machine, reads: DatabaseReads, logger: Logger) {
    this.#machine = machine;
    this.#reads = reads;
    this.#log = logger.child({ caller: "node/member/maintenance/keyspace-hashes" });
  }

  /** Sorted by revision. */
  get compactionHashes(): readonly CompactionHash[] {
    return this.#kept;
  }

  /** Resolves when the hash of the latest compaction is stored or has failed. */
  get latest(): Promise<void> {
    return this.#latest;
  }

  /**
   * Returns the hash of the keyspace up to a revision.
   * @param revision 0 means the current revision. A negative revision precedes all others.
   * @throws EnvironmentError, RefusedError, RpcError tooManyRequests, the reason of `signal`.
   */
  async at(revision: number, signal?: AbortSignal): Promise<KeyspaceHash> {
    return (
      this.#findKnown(revision) ??
      this.#reads.read((view, machine) => this.#read(revision, view, machine), signal)
    );
  }

  /** Returns the result if it needs no read: the hash is stored, or the revision does not exist. */
  #findKnown(revision: number): KeyspaceHash | undefined {
    const { revision: current, compactRevision } = this.#machine().kv;
    const kept = this.#kept.find((each) => each.revision === revision);
    if (kept !== undefined) {
      return { type: "hash", revision: current, hash: kept.hash, compactRevision: kept.compactRevision };
    }
    if (revision > 0 && revision < compactRevision) return { type: "compacted" };
    return revision > current ? { type: "futureRevision" } : undefined;
  }

  /** Computes a hash from a view. @param view Must have been taken in this turn of the event loop. */
  async #read(revision: number, view: BackendView, { kv }: V3Machine): Promise<KeyspaceHash> {
    const { revision: current, compactRevision } = kv;
    // A compaction may have happened while this read was queued.
    const known = this.#findKnown(revision);
    if (known !== undefined) return known;
    const hash = await view.hashKv(revision === 0 ? current : revision, compactRevision);
    return { type: "hash", revision: current, hash, compactRevision };
  }

  /**
   * Stores a compaction's hash before its revisions are removed. `before` is the previous compact revision. Never
   * rejects.
   *
   * The hash is skipped while an earlier one is being computed. A member that catches up applies many compactions at
   * once, and their hashes would take all views of the database, so that no snapshot could be saved.
   */
  onCompacted(revision: number, before: number): Promise<void> {
    if (!this.#isStoring) this.#latest = this.#store(revision, before);
    return this.#latest;
  }

  async #store(revision: number, before: number): Promise<void> {
    // After quorate's files were upgraded on disk, this process cannot start a thread. Skip the hash, because computing
    // it on the main thread would pause every upgraded member at the same moment.
    if (isUpgraded()) {
      this.#log.warn({ revision }, "skipped a compaction's hash after an upgrade; restart this member");
      return;
    }
    this.#isStoring = true;
    try {
      const view = this.#machine().backend.takeView();
      try {
        this.#keep({ revision, compactRevision: before, hash: await view.hashKv(revision, before, true) });
      } finally {
        view.close();
      }
    } catch (error) {
      this.#log.warn({ revision, error }, "failed to hash the compacted revisions");
    } finally {
      this.#isStoring = false;
    }
  }

  #keep(hash: CompactionHash): void {
    this.#log.info(
      { hash: hash.hash, revision: hash.revision, "compact-revision": hash.compactRevision },
      "storing new hash",
    );
    const kept = [...this.#kept, hash].toSorted((a, b) => a.revision - b.revision);
    this.#kept = kept.slice(-KEPT_MAX);
  }
}
