/**
 * The replicated state, as of one entry of the log: the v2 tree with the membership in it, and what the v3 API has. Pure.
 * It changes by what `applier.ts` and `v3-applier.ts` do, and by snapshots.
 */

import { assert } from "../../lib/assert.ts";
import { RefusedError } from "../../lib/errors.ts";
import { Cluster } from "../membership/cluster.ts";
import type { Member } from "../membership/member.ts";
import { type ConfState, EMPTY_CONF_STATE } from "../raft/conf.ts";
import type { Snapshot } from "../raft/message.ts";
import { TreeStore } from "../state/v2store/tree-store.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import { type Downgrade, readDowngrade } from "./member-buckets.ts";

export class Machine {
  readonly store: TreeStore = new TreeStore();
  readonly cluster: Cluster;
  /**
   * It may be ahead of the tree: its backend says by how much, and what is in it already is not done again. A snapshot
   * puts another one in its place.
   */
  v3: V3Machine;
  /** What is set for a downgrade of the whole cluster. */
  downgrade: Downgrade;
  applied = 0;
  appliedTerm = 0;
  /** As of `applied`: the core's may be that of a snapshot which is not installed yet. */
  confState: ConfState = EMPTY_CONF_STATE;

  /**
   * @param initialMembers Those of a cluster that is new or joined, before the log says so.
   * @throws RefusedError v2_snapshot
   */
  constructor(
    clusterId: bigint,
    initialMembers: readonly Member[],
    v3: V3Machine,
    snapshot: Snapshot | undefined,
  ) {
    this.cluster = new Cluster(clusterId, this.store, initialMembers);
    this.v3 = v3;
    this.downgrade = readDowngrade(v3.backend);
    if (snapshot !== undefined) this.restore(snapshot, v3);
  }

  /** @param v3 With the database of the snapshot. @throws RefusedError v2_snapshot */
  restore({ index, term, confState, data }: Snapshot, v3: V3Machine): void {
    assert(
      v3.backend.consistentIndex >= index,
      () => `the database is of index ${v3.backend.consistentIndex}, its snapshot of ${index}`,
    );
    this.v3 = v3;
    this.downgrade = readDowngrade(v3.backend);
    this.store.recover(data);
    this.cluster.recover();
    this.applied = index;
    this.appliedTerm = term;
    this.confState = confState;
  }
}

/** What speaks against restoring from this data; undefined: nothing does. It is read as a whole for that. */
export function objectionTo(data: Uint8Array): string | undefined {
  const store = new TreeStore();
  try {
    store.recover(data);
    new Cluster(0n, store).recover();
    return undefined;
  } catch (error) {
    if (error instanceof RefusedError) return error.message;
    throw error;
  }
}
