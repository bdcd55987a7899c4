/** The first log entries of a new cluster. Pure. Source: etcd `raft/bootstrap.go`. */

import type { Member } from "#etcd-api/peers/member.ts";
import { compareMembers, encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { confChangeV1 } from "#raft/conf.ts";
import { toConfChangeEntry } from "#raft/conf-entry.ts";
import type { Entry } from "#raft/message.ts";
import { FOUNDING_TERM } from "./founding.ts";

/**
 * Returns the entries that start every founding member's log, byte for byte: one addition per member, sorted by id.
 * They are all committed, so the hard state has term 1 and commits the last index.
 */
export function buildFoundingEntries(members: readonly Member[]): Entry[] {
  return members.toSorted(compareMembers).map((member, at) => ({
    ...toConfChangeEntry(confChangeV1("addNode", member.id, encodeMemberContext(member))),
    term: FOUNDING_TERM,
    index: at + 1,
  }));
}
