/**
 * `--force-new-cluster`: one member of a cluster that has lost its majority goes on alone, by taking all others out.
 * Pure. Source: etcd `server/etcdserver/raft.go` (restartAsStandaloneNode, getIDs, createConfigChangeEnts).
 */
import { type ConfState, compareIds, confChangeV1 } from "../raft/conf.ts";
import { confChangeIn, confChangeProposal } from "../raft/conf-entry.ts";
import { type Entry, EntryType, type HardState } from "../raft/message.ts";
import { encodeMemberContext } from "./member-json.ts";

/** Where a member is said to be that is in its own cluster no more; `member update` mends it. */
const LOST_PEER_URL = "http://localhost:2380";

/** What the data directory of the member that goes on has. */
export interface StandaloneStart {
  readonly memberId: bigint;
  /** Of the newest snapshot; undefined: there is none. */
  readonly confState: ConfState | undefined;
  readonly hardState: HardState;
  /** After the snapshot. */
  readonly entries: readonly Entry[];
  /** Index up to which the v3 database has what they did: that was committed, though the hard state may not say so yet. */
  readonly stored: number;
}

/**
 * The log with which it goes on: what was committed, then the entries that remove all others. Those are new
 * (`appended`): they are to be written before raft starts, which takes them as committed.
 */
export function standaloneLog({ memberId, confState, hardState, entries, stored }: StandaloneStart): {
  readonly committed: readonly Entry[];
  /** Index of the last of them. */
  readonly commit: number;
  readonly appended: readonly Entry[];
} {
  const committed = entries.filter(({ index }) => index <= Math.max(hardState.commit, stored));
  const commit = Math.max(hardState.commit, committed.at(-1)?.index ?? 0);
  const ids = memberIds(confState, committed);
  const changes = ids.filter((id) => id !== memberId).map((id) => confChangeV1("removeNode", id));
  if (!ids.includes(memberId)) {
    const self = { id: memberId, peerUrls: [LOST_PEER_URL], isLearner: false, name: "", clientUrls: [] };
    changes.unshift(confChangeV1("addNode", memberId, encodeMemberContext(self)));
  }
  const appended = changes.map((change, at) => ({
    ...confChangeProposal(change),
    term: hardState.term,
    index: commit + at + 1,
  }));
  return { committed, commit, appended };
}

/** Everybody who was ever added and not removed, by id: changes that were refused count too, as in etcd. */
function memberIds(confState: ConfState | undefined, entries: readonly Entry[]): bigint[] {
  const ids = new Set([...(confState?.voters ?? []), ...(confState?.learners ?? [])]);
  for (const entry of entries) {
    if (entry.type !== EntryType.confChange) continue;
    const change = confChangeIn(entry);
    if (change?.version !== 1) continue;
    if (change.type === "addNode" || change.type === "addLearnerNode") ids.add(change.nodeId);
    else if (change.type === "removeNode") ids.delete(change.nodeId);
  }
  return [...ids].toSorted(compareIds);
}
