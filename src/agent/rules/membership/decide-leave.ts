/** Chooses the next step of a planned removal (docs/internals/replacement.md, "Leaving and shrinking"). Pure. */

import { compareNames, formatMemberLabel, listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { plural } from "#lib/plural.ts";
import { isMajority } from "#lib/quorum.ts";
import { findJoiningLearner } from "./decide-join.ts";
import type { Survey } from "./survey.ts";

/** The survey that an operator's command can make with the client URLs alone, through the leader. */
export interface LeaderSurvey extends Pick<Survey, "members" | "record" | "alarm"> {
  readonly leaderId: string;
  /** The members that answered this machine. A voter must have answered a linearizable read. */
  readonly healthy: ReadonlySet<string>;
  /** The leader's count of bytes from each peer. It is read only while a voter is not healthy, and may be unavailable. */
  readonly receivedBytes?: ReadonlyMap<string, number> | undefined;
}

/** Removes one member, or as many as exceed a size. */
export type LeaveGoal = MemberRemovalGoal | { readonly size: number };

export interface MemberRemovalGoal {
  readonly id: string;
  /**
   * The token's size. The removal waits until the cluster has that many voters. Absent if the removal is forced, or if
   * the member is dead.
   */
  readonly wantedSize?: number | "unknown" | undefined;
}

/** Wait, because the cluster already has fewer copies of its data than it should. */
interface Hold {
  readonly type: "hold";
  readonly reason: string;
  readonly advice: string;
}

export type LeaveDecision =
  | { readonly type: "done" }
  | { readonly type: "wait" | "reject"; readonly reason: string }
  | Hold
  | { readonly type: "remove" | "elect"; readonly member: ReportedMember };

/**
 * Chooses the next step towards the goal.
 * @param isUrgent Set if the machine is about to stop. It skips the steps that only avoid a disruption, but never the
 * wait for missing copies of the data.
 */
export function decideLeave(goal: LeaveGoal, seen: LeaderSurvey, isUrgent: boolean): LeaveDecision {
  const member =
    "id" in goal ? seen.members.find(({ id }) => id === goal.id) : findSurplusMember(goal.size, seen);
  if (member === undefined) return { type: "done" };
  // Wait instead of failing, because the agents may be about to disarm the alarm.
  if (seen.alarm !== undefined) return { type: "wait", reason: seen.alarm };
  if (member.isLearner) return { type: "remove", member };
  const hold = "id" in goal ? holdForCopies(member, goal.wantedSize, seen) : holdShrink(goal.size, seen);
  if (hold !== undefined) return hold;
  const learner = findJoiningLearner(seen);
  if (learner !== undefined && !isUrgent)
    return { type: "wait", reason: `learner ${formatMemberLabel(learner)} is joining` };

  const others = listVoters(seen.members).filter(({ id }) => id !== member.id);
  const healthy = others.filter(({ id }) => seen.healthy.has(id)).toSorted(compareByName);
  const [successor] = healthy;
  if (successor === undefined || !isMajority(healthy.length, others.length))
    return { type: "reject", reason: explainQuorumLoss(member, others, healthy) };
  // Whether the healthy members would still be a majority with one more voter that does not vote.
  const hasSpareVote = isMajority(healthy.length, others.length + 1);
  // Remove a dead learner first if its promotion would cost the others their quorum. A paused machine may still deliver
  // that promotion.
  const isLearnerLost = learner !== undefined && learner.name !== "" && !seen.healthy.has(learner.id);
  if (isLearnerLost && !hasSpareVote) return { type: "remove", member: learner };
  // A removed leader may stop before the others learn of the commit. They then still count it as a voter in the election.
  const maySkipHandover = isUrgent && hasSpareVote;
  if (member.id === seen.leaderId && !maySkipHandover) return { type: "elect", member: successor };
  return { type: "remove", member };
}

/**
 * Holds the removal back while another voter is down or missing. Each voter is a copy of the data, so a member may only
 * leave a complete cluster, and there is never more than one vacancy.
 */
function holdForCopies(
  member: ReportedMember,
  wantedSize: MemberRemovalGoal["wantedSize"],
  seen: LeaderSurvey,
): Hold | undefined {
  if (wantedSize === undefined) return undefined;
  const voters = listVoters(seen.members);
  const others = voters.filter(({ id }) => id !== member.id);
  const down = others.filter(({ id }) => !seen.healthy.has(id));
  const copies = others.length - down.length;
  const hold = (cause: string, advice: string): Hold => ({
    type: "hold",
    reason: `${cause}, so without ${formatMemberLabel(member)} only ${plural(copies, "healthy member")} would have the data`,
    // Only suggest `--force` if the others would keep a quorum, because the flag does not override that check.
    advice: isMajority(copies, others.length) ? `${advice}; to leave anyway, set --force` : advice,
  });
  if (down.length > 0)
    return hold(
      `${down.map(formatMemberLabel).join(" and ")} ${down.length === 1 ? "is" : "are"} not healthy`,
      "first start, replace or remove each member that is down",
    );
  if (wantedSize === "unknown")
    return hold(
      "the token's size is unknown, so a member may already be missing",
      "run the command on a machine that can reach the discovery service",
    );
  const size = Math.max(wantedSize, seen.record?.voters ?? 0);
  if (voters.length >= size) return undefined;
  const learner = findJoiningLearner(seen);
  const count = `the cluster has ${voters.length} of ${size} voting members`;
  return hold(
    learner === undefined ? count : `${count} while learner ${formatMemberLabel(learner)} is joining`,
    "start another machine, or run `quorate status` to see why a new one does not join",
  );
}

/**
 * Holds a shrink back while a member that is to stay is down. Removing healthy members would then leave too few copies,
 * and removing that member instead would keep one whose pod Kubernetes is about to delete.
 */
export function holdShrink(size: number, seen: LeaderSurvey): Hold | undefined {
  const members = sortForShrink(seen);
  const down = members.slice(0, size).filter(({ id, isLearner }) => isLearner || !seen.healthy.has(id));
  if (members.length <= size || down.length === 0) return undefined;
  return {
    type: "hold",
    reason: `${down.map(formatMemberLabel).join(" and ")} would stay in the cluster, but ${down.length === 1 ? "is" : "are"} down or still joining`,
    advice:
      "first start or replace each member that is down; outside Kubernetes, you can also remove it with `quorate leave --name NAME`",
  };
}

/** Picks the next of the members whose names sort last: a joining learner, then an unhealthy member, and then the last. */
function findSurplusMember(size: number, seen: LeaderSurvey): ReportedMember | undefined {
  const surplus = sortForShrink(seen).slice(size);
  return (
    surplus.find(({ isLearner }) => isLearner) ??
    surplus.findLast(({ id }) => !seen.healthy.has(id)) ??
    surplus.at(-1)
  );
}

/** Returns the voters and the joining learner in the order of a StatefulSet's pods, so that those who stay come first. */
function sortForShrink(seen: LeaderSurvey): readonly ReportedMember[] {
  const learner = findJoiningLearner(seen);
  // A learner has no name in the member list until it has started.
  const joining =
    learner === undefined ? [] : [{ ...learner, name: learner.name || (seen.record?.name ?? "") }];
  return [...listVoters(seen.members), ...joining].toSorted(compareByName);
}

function explainQuorumLoss(
  member: ReportedMember,
  others: readonly ReportedMember[],
  healthy: readonly ReportedMember[],
): string {
  if (others.length === 0)
    return `${formatMemberLabel(member)} is the only voting member; add another one first`;
  const down = others.filter((other) => !healthy.includes(other));
  return (
    `without ${formatMemberLabel(member)}, only ${healthy.length} of ${others.length} voting members would be healthy, which is no quorum; ` +
    `first start or remove ${down.map(formatMemberLabel).join(" and ")}`
  );
}

const compareByName = (a: ReportedMember, b: ReportedMember): number => compareNames(a.name, b.name);
