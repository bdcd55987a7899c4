/** The rule for deleting a registration. Pure. */
import { isComplete, type MemberId, type OpenCluster, type TokenMember } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";
import type { Moment } from "../rule-inputs.ts";
import { describeMemberByName } from "./conflicts.ts";

/** The maximum number of member deletions that a token records. Further deletions fail with too_many_removals. */
export const REMOVALS_MAX = 1000;

/**
 * Deletes a member of an incomplete cluster. Uses one index.
 *
 * A waiting v2 client can be forced to reread the token. etcd's v3 client cannot, and ignores deletions, so it would
 * complete a list of its own that has the deleted member. It therefore gets no further events (`hasSeenRemoved`), and can
 * never start. So that it does not become a dead voter, it loses its registration too, until it is restarted.
 * @throws RefusedError member_unknown, sealed, too_many_removals.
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
  if (cluster.removed.length >= REMOVALS_MAX)
    rejectRequest(
      "too_many_removals",
      `${REMOVALS_MAX} members were deleted from this token, which is the limit`,
      {
        advice: "get a new token",
      },
    );
  const others = cluster.members.filter((candidate) => candidate !== member);
  const dropped = [member, ...others.filter(({ protocol }) => protocol === "v3")];
  const removed = dropped.map((it) => ({
    id: it.id,
    createdIndex: it.createdIndex,
    removedIndex: nextIndex,
    from,
  }));
  return {
    member,
    cluster: {
      ...cluster,
      members: others.filter(({ protocol }) => protocol !== "v3"),
      removed: [...cluster.removed, ...removed],
    },
  };
}

/** Whether a client that has seen the events before `nextIndex` counts a member that is now deleted. */
export function hasSeenRemoved({ removed }: OpenCluster, nextIndex: number): boolean {
  return removed.some((gone) => gone.createdIndex < nextIndex && nextIndex <= gone.removedIndex);
}

/** Counts the v3 members that were dropped with the last deleted member, and that have not registered again. */
export function countDropped({ removed, members }: OpenCluster): number {
  const dropped = removed.filter((gone) => gone.removedIndex === removed.at(-1)?.removedIndex).slice(1);
  return dropped.filter(({ id }) => !members.some((member) => member.id === id)).length;
}
