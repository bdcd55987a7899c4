/**
 * The replicated state at one log index: the v2 tree, which holds the membership, and the v3 state. Pure. Only the
 * appliers and snapshots change it.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { EMPTY_REQUEST } from "#etcd-api/proto/request.ts";
import { assert } from "#lib/assert.ts";
import { catchRejection, type RefusedError } from "#lib/errors.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import type { Snapshot } from "#raft/message.ts";
import { TreeStore } from "../state/v2store/tree-store.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import { type Downgrade, readDowngrade, readVersion } from "./member-buckets.ts";
import { RaftCluster } from "./raft-cluster.ts";
import { VERSION_KEY } from "./store-keys.ts";

export class ReplicatedState {
  readonly store = new TreeStore();
  readonly cluster: RaftCluster;
  /** May be more recent than the tree (see `v3-applier.ts`). A snapshot replaces this object. */
  v3: V3Machine;
  downgrade: Downgrade;
  applied = 0;
  appliedTerm = 0;
  /** The index of the last entry that changed the storage version. */
  storageChangedAt = 0;
  /**
   * The configuration at `applied`. The core may be ahead, and already use the configuration of a snapshot that is not
   * installed yet.
   */
  confState = EMPTY_CONF_STATE;

  /** @param initialMembers The members known from bootstrap. @throws RefusedError v2_snapshot */
  constructor(
    clusterId: bigint,
    initialMembers: readonly Member[],
    v3: V3Machine,
    snapshot: Snapshot | undefined,
  ) {
    this.cluster = new RaftCluster(clusterId, this.store, initialMembers);
    this.v3 = v3;
    this.downgrade = readDowngrade(v3.backend);
    if (snapshot !== undefined) this.restore(snapshot, v3);
  }

  /**
   * Replaces the state with a snapshot.
   * @param v3 The state from the snapshot's database.
   * @throws RefusedError v2_snapshot
   */
  restore({ index, term, confState, data }: Snapshot, v3: V3Machine): void {
    assert(
      v3.backend.consistentIndex >= index,
      () => `the database is at index ${v3.backend.consistentIndex}, but its snapshot is at ${index}`,
    );
    this.v3 = v3;
    this.downgrade = readDowngrade(v3.backend);
    this.store.recover(data);
    this.cluster.recover();
    this.#adoptStoredVersion();
    this.applied = index;
    this.appliedTerm = term;
    this.confState = confState;
  }

  /**
   * Copies the cluster version from the database to the v2 tree. After a backup is restored, only the database has the
   * version. An etcd leader reads it from there, and so never proposes it.
   */
  #adoptStoredVersion(): void {
    const val = readVersion(this.v3.backend);
    if (this.cluster.version !== undefined || !isVersionAtLeast(val, "3.6")) return;
    this.cluster.applyRequest({ ...EMPTY_REQUEST, id: 0n, method: "PUT", path: VERSION_KEY, val }, 0n);
  }
}

/** Parses all of a snapshot's data. Returns its membership, or the reason why it cannot be restored. */
export function parseSnapshotMembership(data: Uint8Array): RaftCluster | RefusedError {
  return catchRejection(() => {
    const store = new TreeStore();
    const cluster = new RaftCluster(0n, store);
    store.recover(data);
    cluster.recover();
    return cluster;
  });
}
