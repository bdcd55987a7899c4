/** Decides whether the NOSPACE alarm can be disarmed (docs/internals/space.md). Pure. */
import type { Member } from "#etcd/members/member.ts";
import { labelOf, sharesUrl } from "../decide-join.ts";
import type { JoinRecord } from "../join-record.ts";
import type { MemberStatus } from "../machine-status.ts";
import type { OtherMember } from "./other-member.ts";
import { getQuotaShare, QUOTA_SHARES } from "./quota-share.ts";

export type DisarmDecision =
  | { readonly type: "disarm" }
  | { readonly type: "wait"; readonly reason: string }
  /** etcd cannot defragment a learner, and promoting it needs a write. Its machine joins again afterwards. */
  | { readonly type: "remove"; readonly member: Member };

export function hasRoom(member: MemberStatus): boolean {
  return getQuotaShare(member) < QUOTA_SHARES.full;
}

/**
 * For a leader that has room itself. A member that is down is not waited for: if it returns with a full database, it
 * raises the alarm again.
 */
export function decideDisarm(others: readonly OtherMember[], record: JoinRecord | undefined): DisarmDecision {
  let fullLearner: Member | undefined;
  for (const { member, isRunning, status } of others) {
    if (status?.member?.dbBytes === undefined) {
      if (!isRunning || member.isLearner) continue;
      return { type: "wait", reason: `the size of the database of ${labelOf(member)} is unknown` };
    }
    if (hasRoom(status.member)) continue;
    const isJoining = member.isLearner && record !== undefined && sharesUrl(member, record);
    if (!isJoining) return { type: "wait", reason: `the database of ${labelOf(member)} is still full` };
    fullLearner = member;
  }
  return fullLearner === undefined ? { type: "disarm" } : { type: "remove", member: fullLearner };
}
