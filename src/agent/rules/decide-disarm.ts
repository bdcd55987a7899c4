/** Decides whether the NOSPACE alarm can be disarmed (docs/internals/space.md). Pure. */
import type { Member } from "#etcd/members/member.ts";
import { hasQuotaRoom } from "#wire/health/check-space.ts";
import { findJoiningLearner, formatMemberLabel } from "./membership/decide-join.ts";
import type { JoinRecord } from "./membership/join-record.ts";
import type { OtherMember } from "./other-member.ts";

export type DisarmDecision =
  | { readonly type: "disarm" }
  | { readonly type: "wait"; readonly reason: string }
  /** A joining learner has filled up under its quota. etcd cannot defragment a learner, so it has to join again. */
  | { readonly type: "remove"; readonly member: Member };

/**
 * Decides whether to disarm the alarm. Call it only for a leader that has room itself. It does not wait for a member
 * that is down: if that member returns with a full database, it raises the alarm again.
 */
export function decideDisarm(others: readonly OtherMember[], record: JoinRecord | undefined): DisarmDecision {
  let learner: Member | undefined;
  for (const { member, isRunning, status } of others) {
    if (status?.member?.dbBytes === undefined) {
      if (!isRunning || member.isLearner) continue;
      return { type: "wait", reason: `the size of the database of ${formatMemberLabel(member)} is unknown` };
    }
    if (hasQuotaRoom(status.member) || status.member.isQuotaLifted) continue;
    if (findJoiningLearner({ members: [member], record }) === undefined)
      return { type: "wait", reason: `the database of ${formatMemberLabel(member)} is still full` };
    learner = member;
  }
  return learner === undefined ? { type: "disarm" } : { type: "remove", member: learner };
}
