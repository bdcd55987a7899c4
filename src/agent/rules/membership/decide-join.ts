/** Chooses the next step of a machine without data whose cluster already runs (docs/internals/replacement.md). Pure. */

import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "#discovery-api/client/registration/initial-cluster.ts";
import type { Registrant } from "#discovery-api/client/registration/rules.ts";
import { formatMemberLabel, listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { type AssessedSurvey, isReachable } from "./liveness.ts";
import type { Survey } from "./survey.ts";
import { getStallLimitMs } from "./watch-learner.ts";

export interface Newcomer extends Registrant {
  /** The token's size. */
  readonly size: number;
  /** How long a member must be silent, or keep exiting, before this machine replaces it. */
  readonly replaceAfterMs: number;
  /** Whether the machine waits for a vacancy if the cluster is full, instead of giving up. */
  readonly isSpare?: boolean;
  /** How long it leaves a vacancy to other machines, because its earlier learners were not promoted. */
  readonly stepBackMs?: number;
}

/** `leftMs` is the time until a silent or failed member may be replaced. It is absent for any other wait. */
export type JoinDecision = { readonly reason: string } & (
  | { readonly type: "wait"; readonly leftMs?: number }
  | { readonly type: "full" }
  | { readonly type: "add" }
  | { readonly type: "remove" | "promote"; readonly member: ReportedMember }
);

/**
 * Chooses a newcomer's next step from one survey of the cluster.
 * @param isAddRejected Whether the cluster has just rejected this machine's addition because a member is down.
 */
export function decideJoin(self: Newcomer, seen: AssessedSurvey, isAddRejected: boolean): JoinDecision {
  const isAlive = ({ id }: ReportedMember): boolean => seen.liveness.get(id)?.type === "alive";
  const own = seen.members.filter((member) => member.name === self.name || sharesUrl(member, self));
  const full = self.isSpare ? "wait" : "full";
  // This machine could not use its peer URL while something else listens there, even if that is a member that hangs.
  const duplicate = own.find(
    (each) => isAlive(each) || (sharesUrl(each, self) && isReachable(each.id, seen)),
  );
  if (duplicate !== undefined) {
    // Do not give up while machines that have swapped addresses sort that out: a member that is listed here but runs
    // elsewhere updates its URL, and a learner, which may be this machine's own, is promoted or removed.
    const hasMovedAway = sharesUrl(duplicate, self) && !isReachable(duplicate.id, seen);
    const mayChange = hasMovedAway || duplicate.isLearner;
    return { type: mayChange ? "wait" : full, reason: describeDuplicate(duplicate, self, seen) };
  }

  const voters = listVoters(seen.members);
  const size = Math.max(self.size, seen.record?.voters ?? 0);
  const hasVacancy = voters.length < size;
  const count = `${voters.length} of ${size} voting members`;
  const [missing] = voters
    .filter((member) => !isAlive(member))
    .toSorted((a, b) => compareAbsence(a, b, seen));
  if (!hasVacancy && missing === undefined)
    return { type: full, reason: `the cluster is full (${count}) and no member is dead` };

  if (seen.alarm !== undefined) return { type: "wait", reason: seen.alarm };
  const learner = seen.members.find(({ isLearner }) => isLearner);
  if (learner !== undefined)
    return (
      decideStalledRemoval(seen, self.replaceAfterMs) ??
      (isAlive(learner) ? decidePromotion(learner, seen) : decideDeadRemoval(learner, self, seen))
    );
  if (own[0] !== undefined) return decideDeadRemoval(own[0], self, seen);
  // Before etcd 3.4, a new member is added as a voter and raises the quorum before it runs, so dead voters must be
  // removed first.
  // The same goes for a voter that hangs. It would answer a new member with the old member list, which makes etcd exit.
  const isHung = (member: ReportedMember): boolean =>
    getSilenceMs(member, seen) >= 0 && seen.answering.has(member.id);
  const mayAdd = hasVacancy && !isAddRejected && seen.hasLearners && !voters.some(isHung);
  if (missing !== undefined && !mayAdd) return decideDeadRemoval(missing, self, seen);
  return { type: "add", reason: `the cluster has ${count}` };
}

/**
 * Describes a live member that has this machine's name or peer URL. etcd publishes its name at each start, so if a copy
 * of a member's disk has run here, the original is now listed under this machine's name.
 */
function describeDuplicate(duplicate: ReportedMember, self: Newcomer, seen: AssessedSurvey): string {
  const member = describeLiveness(duplicate, seen);
  if (sharesUrl(duplicate, self)) return `${member}; it has this machine's peer URL`;
  return `${member}; it has this machine's name, so choose another --name, or restart the member at ${duplicate.peerUrls.join(",")} if a copy of its disk has run here`;
}

/**
 * Decides whether to promote a learner or to wait. Any machine may promote the learner that the join record names, in
 * case the learner's own machine fails to.
 */
export function decidePromotion(member: ReportedMember, seen: AssessedSurvey): JoinDecision {
  const { record, answering, learner } = seen;
  const label = `learner ${formatMemberLabel(member)}`;
  if (findJoiningLearner({ members: [member], record }) === undefined)
    return {
      type: "wait",
      reason: `${label} was added by hand; promote or remove it with \`etcdctl member\``,
    };
  // Require the learner to respond and to be heard, because etcd would also promote one that has caught up, and has
  // then died or begun to hang.
  const state = seen.liveness.get(member.id);
  const isHeard = state?.type === "alive" && state.sinceMs === undefined;
  if (member.name === "" || !answering.has(member.id) || !isHeard || learner?.id !== member.id)
    return { type: "wait", reason: `${label} is joining` };
  if (learner.unreached !== undefined)
    return {
      type: "wait",
      reason: `${label} is not promoted until the voters reach it: ${learner.unreached}`,
    };
  // The restart of a learner costs the cluster nothing, unlike that of a voter.
  if (learner.willRestart) return { type: "wait", reason: `${label} is joining` };
  return { type: "promote", member, reason: `${label} has started` };
}

/** Returns the learner that a joining machine has added for itself. Any other learner was added by an operator. */
export function findJoiningLearner({
  members,
  record,
}: Pick<Survey, "members" | "record">): ReportedMember | undefined {
  if (record?.step !== "add" && record?.step !== "promote") return undefined;
  return members.find((member) => member.isLearner && sharesUrl(member, record));
}

/**
 * Decides to remove the joining learner if it has stalled. Unlike a dead learner, a stalled one may be running or
 * restarting all the time, and would occupy the only learner slot forever.
 */
export function decideStalledRemoval(
  seen: AssessedSurvey,
  replaceAfterMs: number,
): (JoinDecision & { readonly member: ReportedMember }) | undefined {
  const { learner } = seen;
  const member = findJoiningLearner(seen);
  const limitMs = getStallLimitMs(replaceAfterMs);
  if (member === undefined || learner?.id !== member.id || learner.stalledMs < limitMs) return undefined;
  const cause = learner.unreached === undefined ? "" : `: ${learner.unreached}`;
  const reason = `learner ${formatMemberLabel(member)} has made no progress for ${formatDuration(limitMs)}${cause}`;
  return { type: "remove", member, reason };
}

function decideDeadRemoval(member: ReportedMember, self: Newcomer, seen: AssessedSurvey): JoinDecision {
  // A learner with our address is left over from our own earlier attempt. It has no vote, so there is no need to wait.
  const neededMs = member.isLearner && sharesUrl(member, self) ? 0 : self.replaceAfterMs;
  const reason = describeLiveness(member, seen);
  const silentMs = getSilenceMs(member, seen);
  if (silentMs >= neededMs) return { type: "remove", member, reason };
  const cause = seen.agents?.get(member.id)?.failure === undefined ? "of silence" : "without serving";
  return {
    type: "wait",
    reason: `${reason}; it is replaced after ${formatDuration(neededMs)} ${cause}`,
    ...(silentMs >= 0 && { leftMs: neededMs - silentMs }),
  };
}

/** Returns how long the member has been silent or has kept exiting, or -1 if it does neither. */
function getSilenceMs({ id }: ReportedMember, { liveness, startMs }: AssessedSurvey): number {
  const state = liveness.get(id);
  return state?.type === "silent" || state?.type === "failed" ? Math.max(0, startMs - state.sinceMs) : -1;
}

/**
 * Sorts the member that has been silent longest first. Members that died before the observation began are ordered by
 * the number of failed sends to them.
 */
function compareAbsence(a: ReportedMember, b: ReportedMember, seen: AssessedSurvey): number {
  const countFailures = ({ id }: ReportedMember): number =>
    seen.traffic.values().reduce((sum, { sendFailures }) => sum + (sendFailures.get(id) ?? 0), 0);
  return (
    getSilenceMs(b, seen) - getSilenceMs(a, seen) ||
    countFailures(b) - countFailures(a) ||
    Number(toNumericId(a.id) - toNumericId(b.id))
  );
}

/** Returns a sentence about a member's liveness, such as `member infra1 (8e9e05c52164694d) answers this machine`. */
export function describeLiveness(member: ReportedMember, seen: AssessedSurvey): string {
  const label = `${member.isLearner ? "learner" : "member"} ${formatMemberLabel(member)}`;
  const state = seen.liveness.get(member.id);
  if (state?.type === "failed") return `${label} keeps exiting, as its agent says`;
  if (state?.type !== "silent") return `${label} ${state?.reason}`;
  return isReachable(member.id, seen)
    ? `${label} is stuck: its peer port is open, but no member hears from it`
    : `${label} does not answer, and no member hears from it`;
}

/**
 * Builds `--initial-cluster` for a running cluster.
 * Names the other members by their IDs, because their names may be empty or duplicated. That works because etcd matches
 * them by peer URL.
 */
export function buildExistingCluster(
  members: readonly Pick<ReportedMember, "id" | "peerUrls">[],
  token: string,
  self?: Pick<ReportedMember, "id" | "name">,
): InitialCluster {
  const values = members.map(({ id, peerUrls }) =>
    formatMemberValue(id === self?.id ? self.name : id, peerUrls),
  );
  return buildInitialCluster(values, token);
}
