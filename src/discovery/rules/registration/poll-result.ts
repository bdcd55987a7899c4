/**
 * Decides how to answer a long poll. The member list serves as the event history and lasts as long as the token. No
 * event can therefore be lost between a read and a poll, even across a restart. Pure.
 */
import type { MemberId, OpenCluster, TokenMember } from "../cluster.ts";
import { hasSeenRemoved } from "./remove-member.ts";

export type PollResult =
  | { readonly type: "event"; readonly member: TokenMember }
  /** The client has seen a member that is now deleted. */
  | { readonly type: "stale" }
  | { readonly type: "none" };

/**
 * Looks for the first event that a poll is waiting for.
 * @param id The member to wait for. Undefined waits for any member.
 * @param waitIndex The first index that the client has not seen.
 */
export function findPollResult(
  cluster: OpenCluster,
  id: MemberId | undefined,
  waitIndex: number,
): PollResult {
  const member = cluster.members.find(
    (candidate) => candidate.createdIndex >= waitIndex && (id === undefined || candidate.id === id),
  );
  if (id !== undefined) {
    if (member !== undefined) return { type: "event", member };
    // A member registered and was deleted before it polled for its own key. That event will never come, so end the poll.
    const removed = cluster.removed.some((gone) => gone.id === id && gone.removedIndex >= waitIndex);
    return removed ? { type: "stale" } : { type: "none" };
  }
  if (hasSeenRemoved(cluster, waitIndex)) return { type: "stale" };
  return member === undefined ? { type: "none" } : { type: "event", member };
}
