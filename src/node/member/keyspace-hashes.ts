/**
 * Hashes of the keyspace, which members compare: of now, of a revision, and those made when something was compacted,
 * which are kept so that members which compact at other times have something in common. Source: etcd
 * `server/mvcc/hash.go`, `server/mvcc/kvstore_compaction.go`.
 */

import type { Logger } from "../../lib/logger.ts";
import type { KeyspaceHash } from "../peer/ports.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import type { BackendView } from "../storage/backend/backend.ts";
import type { DatabaseReads } from "./database-reads.ts";

/** As many compactions are remembered (etcd hashStorageMaxSize). */
const KEPT_MAX = 10;

/** Of everything up to a revision. */
export interface KeptHash {
  readonly revision: number;
  /** Of the compaction before; -1 before any. */
  readonly compactRevision: number;
  readonly hash: number;
}

export class KeyspaceHashes {
  private readonly machine: () => V3Machine;
  private readonly reads: DatabaseReads;
  private readonly log: Logger;
  /** By revision. */
  private kept: readonly KeptHash[] = [];

  constructor(machine: () => V3Machine, reads: DatabaseReads, logger: Logger) {
    this.machine = machine;
    this.reads = reads;
    this.log = logger.named("mvcc/hash.go");
  }

  /** Those of compactions, by revision. */
  get ofCompactions(): readonly KeptHash[] {
    return this.kept;
  }

  /** Of the whole database. @throws EnvironmentError, RefusedError, RpcError tooManyRequests, the reason of `signal`. */
  whole(signal?: AbortSignal): Promise<number> {
    return this.reads.read((view) => view.hash(), signal);
  }

  /**
   * @param revision 0: the current one; below: one before all.
   * @throws EnvironmentError, RefusedError, RpcError tooManyRequests, the reason of `signal`.
   */
  async at(revision: number, signal?: AbortSignal): Promise<KeyspaceHash> {
    return (
      this.known(revision) ?? this.reads.read((view, machine) => this.read(revision, view, machine), signal)
    );
  }

  /** What can be said without reading: it was kept, or there is no such revision. */
  private known(revision: number): KeyspaceHash | undefined {
    const { revision: current, compactRevision } = this.machine().kv;
    const kept = this.kept.find((each) => each.revision === revision);
    if (kept !== undefined) {
      return { type: "hash", revision: current, hash: kept.hash, compactRevision: kept.compactRevision };
    }
    if (revision > 0 && revision < compactRevision) return { type: "compacted" };
    return revision > current ? { type: "futureRevision" } : undefined;
  }

  /** @param view Of this moment. */
  private async read(revision: number, view: BackendView, { kv }: V3Machine): Promise<KeyspaceHash> {
    const { revision: current, compactRevision } = kv;
    // Others were at it first, and something was compacted meanwhile.
    const known = this.known(revision);
    if (known !== undefined) return known;
    const hash = await view.hashKv(revision === 0 ? current : revision, compactRevision);
    return { type: "hash", revision: current, hash, compactRevision };
  }

  /**
   * Something was compacted and is not removed yet. @param before Revision of the compaction before. Never rejects.
   */
  async compacted(revision: number, before: number): Promise<void> {
    try {
      const view = this.machine().backend.takeView();
      try {
        this.keep({ revision, compactRevision: before, hash: await view.hashKv(revision, before, true) });
      } finally {
        view.close();
      }
    } catch (error) {
      this.log.warn("failed to hash what was compacted", { revision, error });
    }
  }

  private keep(hash: KeptHash): void {
    this.log.info("storing new hash", {
      hash: hash.hash,
      revision: hash.revision,
      "compact-revision": hash.compactRevision,
    });
    const kept = [...this.kept, hash].toSorted((a, b) => a.revision - b.revision);
    this.kept = kept.slice(-KEPT_MAX);
  }
}
