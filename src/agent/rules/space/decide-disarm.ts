/** Decides whether the NOSPACE alarm can be disarmed (docs/internals/space.md). Pure. */
import type { Member } from "#etcd/members/member.ts";
import { findJoiningLearner, formatMemberLabel } from "../decide-join.ts";
import type { JoinRecord } from "../join-record.ts";
import type { MemberStatus } from "../machine-status.ts";
import { checkRoomForCopy } from "./decide-defragmentation.ts";
import type { OtherMember } from "./other-member.ts";
import { hasQuotaRoom } from "./quota-share.ts";

export type DisarmDecision =
  | { readonly type: "disarm" }
  | { readonly type: "wait"; readonly reason: string }
  | FullLearner;

/**
 * A learner whose database is full. A new learner replays the log, so it can fill up with history that the voters
 * discarded long ago, and etcd cannot defragment a learner.
 */
export interface FullLearner {
  readonly type: "learner";
  readonly member: Member;
  /** Whether a defragmentation after its promotion would give it room. If not, it would block all writes as a voter. */
  readonly canShrink: boolean;
}

/**
 * Decides whether to disarm the alarm. Call it only for a leader that has room itself. It does not wait for a member
 * that is down: if that member returns with a full database, it raises the alarm again.
 */
export function decideDisarm(
  leader: MemberStatus,
  others: readonly OtherMember[],
  record: JoinRecord | undefined,
): DisarmDecision {
  let learner: FullLearner | undefined;
  for (const { member, isRunning, status } of others) {
    if (status?.member?.dbBytes === undefined) {
      if (!isRunning || member.isLearner) continue;
      return { type: "wait", reason: `the size of the database of ${formatMemberLabel(member)} is unknown` };
    }
    if (hasQuotaRoom(status.member)) continue;
    if (findJoiningLearner({ members: [member], record }) === undefined)
      return { type: "wait", reason: `the database of ${formatMemberLabel(member)} is still full` };
    const fits = hasQuotaRoom({ ...status.member, dbBytes: leader.dbBytes });
    const canDefragment = status.managesSpace === true && checkRoomForCopy(status) === undefined;
    learner = { type: "learner", member, canShrink: fits && canDefragment };
  }
  return learner ?? { type: "disarm" };
}
