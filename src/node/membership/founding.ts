/**
 * How a cluster begins: its first members, and the entries that every one of them finds in its log. Pure.
 * Source: etcd `server/etcdserver/{raft,api/membership/cluster}.go` (startNode, NewClusterFromURLsMap), `raft/bootstrap.go`.
 */
import { RefusedError } from "../../lib/errors.ts";
import { clusterId, formatId, memberId } from "../../wire/proto/member-id.ts";
import { confChangeV1 } from "../raft/conf.ts";
import { confChangeProposal } from "../raft/conf-entry.ts";
import type { Entry } from "../raft/message.ts";
import type { Member } from "./member.ts";
import { compareMembers, encodeMemberContext } from "./member-json.ts";

/** The term of the founding entries; the first election is for the next. */
const FOUNDING_TERM = 1;

/** A cluster that does not exist yet. */
export interface FoundedCluster {
  readonly id: bigint;
  /** By id. */
  readonly members: readonly Member[];
}

/**
 * The members that `--initial-cluster`, a token or DNS name, with their ids.
 * @param members Name to peer URLs.
 * @throws RefusedError id_taken where two of them would have the same id.
 */
export function foundCluster(
  members: ReadonlyMap<string, readonly string[]>,
  clusterToken: string,
): FoundedCluster {
  const founded = new Map<bigint, Member>();
  for (const [name, urls] of members) {
    const id = memberId(urls, clusterToken);
    const other = founded.get(id);
    if (id === 0n || other !== undefined) {
      throw new RefusedError(
        "id_taken",
        `member exists with identical ID ${formatId(id)}: ${JSON.stringify(name)} and ` +
          `${JSON.stringify(other?.name ?? "")} cannot be told apart; give each other peer URLs`,
      );
    }
    founded.set(id, { id, peerUrls: urls.toSorted(), isLearner: false, name, clientUrls: [] });
  }
  return { id: clusterId([...founded.keys()]), members: [...founded.values()].toSorted(compareMembers) };
}

/**
 * What stands at the beginning of every founding member's log, the same bytes on all: each member added, by id. All of
 * it is committed: the hard state that goes with it has term 1 and the last index as commit.
 */
export function foundingEntries(members: readonly Member[]): Entry[] {
  return members.toSorted(compareMembers).map((member, at) => ({
    ...confChangeProposal(confChangeV1("addNode", member.id, encodeMemberContext(member))),
    term: FOUNDING_TERM,
    index: at + 1,
  }));
}

/** A member as it is added to a running cluster: nothing but its URLs and the second make its id. */
export function addedMember(peerUrls: readonly string[], isLearner: boolean, nowSeconds: number): Member {
  return { id: memberId(peerUrls, "", nowSeconds), peerUrls, isLearner, name: "", clientUrls: [] };
}
