/** The rule for deleting a registration. Pure. */
import { isComplete, type MemberId, type OpenCluster, type TokenMember } from "./cluster.ts";
import { describeMemberByName } from "./conflicts.ts";
import { rejectRequest } from "./rejection.ts";
import type { Moment } from "./rule-inputs.ts";

/** The maximum number of member deletions that a token records. Further deletions fail with too_many_removals. */
export const REMOVALS_MAX = 1000;

/**
 * Deletes a member of an incomplete cluster. Uses one index.
 * @throws RefusedError member_unknown, sealed, waited_for, too_many_removals.
 */
export function removeMember(
  cluster: OpenCluster,
  id: MemberId,
  { nextIndex }: Moment,
  from?: string,
): { readonly cluster: OpenCluster; readonly member: TokenMember } {
  const member = cluster.members.find((candidate) => candidate.id === id);
  if (member === undefined)
    return rejectRequest(
      "member_unknown",
      `this cluster has no member ${id}: it has ${cluster.members.length} registered`,
    );
  if (isComplete(cluster))
    rejectRequest(
      "sealed",
      `cannot delete ${describeMemberByName(member)} because the cluster is complete (${cluster.size} of ${cluster.size})`,
      { advice: "a complete token keeps its founders, even if the cluster has removed them" },
    );
  // A waiting v2 client can be forced to reread the token. A v3 client would keep counting the deleted member.
  const waiting = cluster.members.find(({ protocol }) => protocol === "v3");
  if (waiting !== undefined)
    rejectRequest(
      "waited_for",
      `${describeMemberByName(member)} cannot be deleted: ${describeMemberByName(waiting)} uses v3 discovery, which ignores deletions`,
      { advice: "delete the token and restart all members with a new one" },
    );
  if (cluster.removed.length >= REMOVALS_MAX)
    rejectRequest(
      "too_many_removals",
      `${REMOVALS_MAX} members were deleted from this token, which is the limit`,
      {
        advice: "get a new token",
      },
    );
  const removed = { id, createdIndex: member.createdIndex, removedIndex: nextIndex, from };
  return {
    member,
    cluster: {
      ...cluster,
      members: cluster.members.filter((candidate) => candidate !== member),
      removed: [...cluster.removed, removed],
    },
  };
}
