/**
 * `--force-new-cluster`: recovers from a lost quorum by removing all other members. Pure. Source: etcd
 * `server/etcdserver/raft.go` (restartAsStandaloneNode, getIDs, createConfigChangeEnts).
 */

import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { type ConfState, compareIds, confChangeV1 } from "#raft/conf.ts";
import { decodeConfChangeEntry, toConfChangeEntry } from "#raft/conf-entry.ts";
import { type Entry, EntryType, type HardState } from "#raft/message.ts";

/**
 * Placeholder peer URLs for a member that has to add itself again. The operator corrects the URL with `member update`.
 * etcd always uses the first one, and fails to start if a member that is about to be removed still has that URL.
 */
const LOST_PEER_URLS = ["http://localhost:2380", "http://127.0.0.1:2380", "http://[::1]:2380"] as const;

/** The stored state of the surviving member. */
export interface StandaloneStart {
  readonly memberId: bigint;
  /** The configuration in the newest snapshot, if any. */
  readonly confState: ConfState | undefined;
  readonly hardState: HardState;
  /** The entries after the snapshot. */
  readonly entries: readonly Entry[];
  /** The v3 database's index. Entries up to it are committed, even if the hard state lags. */
  readonly stored: number;
  /** Whether a member in the snapshot may have this peer URL. */
  readonly isTaken?: (peerUrl: string) => boolean;
}

/**
 * Returns the committed entries, and new entries (`appended`) that remove all other members. Write the new entries
 * before Raft starts, because it treats them as committed.
 */
export function buildStandaloneLog({
  memberId,
  confState,
  hardState,
  entries,
  stored,
  isTaken,
}: StandaloneStart): {
  readonly committed: readonly Entry[];
  /** The commit index before `appended`. */
  readonly commit: number;
  readonly appended: readonly Entry[];
} {
  const committed = entries.filter(({ index }) => index <= Math.max(hardState.commit, stored));
  const commit = Math.max(hardState.commit, committed.at(-1)?.index ?? 0);
  const ids = listMemberIds(confState, committed);
  const changes = ids.filter((id) => id !== memberId).map((id) => confChangeV1("removeNode", id));
  if (!ids.includes(memberId)) {
    const url = LOST_PEER_URLS.find((each) => isTaken?.(each) !== true) ?? LOST_PEER_URLS[0];
    const self = { id: memberId, peerUrls: [url], isLearner: false, name: "", clientUrls: [] };
    changes.unshift(confChangeV1("addNode", memberId, encodeMemberContext(self)));
  }
  const appended = changes.map((change, at) => ({
    ...toConfChangeEntry(change),
    term: hardState.term,
    index: commit + at + 1,
  }));
  return { committed, commit, appended };
}

/** Returns the sorted ids that were added and not removed. Rejected changes are included, as in etcd. */
function listMemberIds(confState: ConfState | undefined, entries: readonly Entry[]): bigint[] {
  const ids = new Set([...(confState?.voters ?? []), ...(confState?.learners ?? [])]);
  for (const entry of entries) {
    if (entry.type !== EntryType.confChange) continue;
    const change = decodeConfChangeEntry(entry);
    if (change?.version !== 1) continue;
    if (change.type === "addNode" || change.type === "addLearnerNode") ids.add(change.nodeId);
    else if (change.type === "removeNode") ids.delete(change.nodeId);
  }
  return [...ids].toSorted(compareIds);
}
