/**
 * The first members of a new cluster. Pure. Source: etcd
 * `server/etcdserver/{raft,api/membership/cluster}.go` (startNode, NewClusterFromURLsMap).
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { compareMembers } from "#etcd-api/peers/member-json.ts";
import { computeClusterId, computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { RefusedError } from "#lib/errors.ts";

/** The term of the founding entries. The first election is for the next term. */
export const FOUNDING_TERM = 1;

export interface FoundedCluster {
  readonly id: bigint;
  /** Sorted by id. */
  readonly members: readonly Member[];
}

/**
 * Computes the member ids and the cluster id.
 * @param members Peer URLs by member name, from `--initial-cluster`, a discovery token or DNS.
 * @throws RefusedError id_taken if two members would have the same id.
 */
export function foundCluster(
  members: ReadonlyMap<string, readonly string[]>,
  clusterToken: string,
): FoundedCluster {
  const founded = new Map<bigint, Member>();
  for (const [name, urls] of members) {
    const id = computeMemberId(urls, clusterToken);
    const other = founded.get(id);
    if (id === 0n || other !== undefined) {
      throw new RefusedError(
        "id_taken",
        `member exists with identical ID ${formatId(id)}: ${JSON.stringify(name)} and ${JSON.stringify(other?.name ?? "")} hash to the same ID`,
        { advice: "give each member unique peer URLs" },
      );
    }
    founded.set(id, { id, peerUrls: urls.toSorted(), isLearner: false, name, clientUrls: [] });
  }
  return {
    id: computeClusterId([...founded.keys()]),
    members: [...founded.values()].toSorted(compareMembers),
  };
}

/** Creates a member for a running cluster. Its id depends only on its URLs and the time. */
export function createAddedMember(
  peerUrls: readonly string[],
  isLearner: boolean,
  nowSeconds: number,
): Member {
  return { id: computeMemberId(peerUrls, "", nowSeconds), peerUrls, isLearner, name: "", clientUrls: [] };
}
