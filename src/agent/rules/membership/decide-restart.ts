/** Decides whether a machine may start with the data on its disk (docs/internals/replacement.md, "Returning with data"). Pure. */

import type { Registrant } from "#discovery-api/client/registration/rules.ts";
import { formatMemberLabel, hasMoved, sharesUrl } from "#discovery-api/signed/members.ts";
import type { Descriptor, ReportedMember } from "#discovery-api/signed/messages.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import type { Problem } from "#lib/errors.ts";
import { decideJoin, type Newcomer } from "./decide-join.ts";
import { type AssessedSurvey, isReachable } from "./liveness.ts";

export type OwnData =
  | { readonly type: "member"; readonly clusterId: string; readonly memberId: string }
  /** `memberId` is set if the data is known to belong to this member of the token's cluster. */
  | { readonly type: "damaged"; readonly reason: string; readonly memberId?: string | undefined };

export interface ReturningMachine extends Newcomer {
  readonly data: OwnData;
  /** The cluster that the token follows. */
  readonly clusterId: string;
  readonly rejoin: boolean;
  /** Whether the member was removed on purpose. */
  readonly hasLeft?: boolean;
  /** Whether the member is a learner that stopped before it had received its own addition. */
  readonly lacksLog?: boolean;
}

/** `removal` is what the cluster has said about this member, for the agent to remember. */
export type RestartDecision =
  /** `isUnlisted` means that a peer does not list the member, but that no quorum has confirmed a removal. */
  | { readonly type: "start"; readonly isUnlisted?: true }
  | { readonly type: "wait"; readonly reason: string }
  | { readonly type: "rejoin"; readonly reason: string; readonly removal?: "removed" }
  | ({ readonly type: "reject"; readonly code: ErrorCode; readonly removal?: "removed" | "left" } & Problem);

export const START = { type: "start" } as const;
const REJOIN = "to move that data aside and join as a new member, set --rejoin";
const CHECK_SETTINGS = "check --data-dir and the join URL";

/**
 * Decides whether to start, wait, rejoin or exit.
 * @param seen A survey of the token's cluster, which proves that it has a quorum without this machine. Undefined if no
 * survey succeeded.
 */
export function decideRestart(self: ReturningMachine, seen: AssessedSurvey | undefined): RestartDecision {
  const { data } = self;
  const rejoinOrReject = (code: ErrorCode, problem: string, advice = REJOIN) =>
    self.rejoin
      ? ({ type: "rejoin", reason: problem } as const)
      : ({ type: "reject", code, problem, advice } as const);
  const decideAfterRemoval = (memberId: string): RestartDecision => {
    // A service manager may restart a member that has left on purpose. It must not join again, even with `--rejoin`.
    if (self.hasLeft)
      return { type: "reject", code: "member_removed", removal: "left", ...describeLeft(memberId) };
    const problem = `the data belongs to member ${memberId}, which was removed from the cluster`;
    return { ...rejoinOrReject("member_removed", problem), removal: "removed" };
  };
  if (data.type === "damaged") {
    if (data.memberId !== undefined && seen?.members.every(({ id }) => id !== data.memberId))
      return decideAfterRemoval(data.memberId);
    if (seen !== undefined) return rejoinOrReject("data_damaged", data.reason);
    // Wait instead of exiting, because a recovery needs this agent's status.
    return {
      type: "wait",
      reason: `${data.reason}; it stays in place until the token's cluster has a quorum`,
    };
  }
  // Without a survey, start anyway: the cluster may need this member's vote to regain its quorum.
  if (seen === undefined) return START;
  if (data.clusterId !== self.clusterId) {
    const mismatch = `the data belongs to cluster ${data.clusterId}, but the join URL to cluster ${self.clusterId}`;
    const next = decideJoin({ ...self, isSpare: false }, seen, false);
    if (next.type !== "full")
      return rejoinOrReject("other_cluster", mismatch, `${CHECK_SETTINGS}; ${REJOIN}`);
    // The token's cluster is full, so keep the data even with `--rejoin`. Otherwise a wrong join URL could take members
    // away from a healthy cluster.
    const problem = `${mismatch}, which does not need this machine`;
    if (self.isSpare && self.rejoin) return { type: "wait", reason: `${problem}; ${CHECK_SETTINGS}` };
    return { type: "reject", code: "other_cluster", problem, advice: CHECK_SETTINGS };
  }
  const own = seen.members.find(({ id }) => id === data.memberId);
  if (own === undefined) return decideAfterRemoval(data.memberId);
  if (!hasMoved(own, self))
    // A learner without a log must join again. After a restart, etcd knows its peers only from its log, so it could not
    // dial them and would never learn of its removal.
    return self.lacksLog && own.isLearner
      ? { type: "rejoin", reason: `learner ${formatMemberLabel(own)} stopped before it had received the log` }
      : START;
  // An original that only hangs may go on at any time.
  if (seen.liveness.get(own.id)?.type === "alive" || isReachable(own.id, seen)) return rejectCopiedDisk(own);
  // A learner cannot move, because in some etcd releases an update of the peer URLs also makes it look like a voter.
  if (own.isLearner)
    return rejoinOrReject(
      "member_moved",
      `the data belongs to learner ${formatMemberLabel(own)}, which had another address`,
    );
  return START;
}

export function describeLeft(memberId: string | undefined): Problem {
  return {
    problem: `member ${memberId} has left the cluster on purpose`,
    advice: "to use this machine again, empty --data-dir",
  };
}

/**
 * Rejects a start with existing data if the token can still found a cluster and this machine is not one of its
 * founders. Other machines would found a second cluster with that token. Call this only for a token without a report.
 */
export function rejectIfUnused(
  self: Registrant,
  token: { readonly descriptor: Descriptor | undefined; readonly registrations: readonly Registrant[] },
  dateMs: number,
): RestartDecision {
  const { descriptor, registrations } = token;
  const isFounder = registrations.some((each) => each.name === self.name || sharesUrl(each, self));
  if (descriptor === undefined || dateMs > descriptor.foundUntil || isFounder) return START;
  return {
    type: "reject",
    code: "token_unused",
    problem:
      "it has the data of a cluster that this token did not found, so other machines could found a second cluster",
    advice:
      'to keep that cluster, run `quorate adopt --join-url "$QUORATE_JOIN_URL" --endpoints URL` while it runs; otherwise empty --data-dir',
  };
}

export function rejectCopiedDisk(own: ReportedMember): RestartDecision {
  return {
    type: "reject",
    code: "id_taken",
    problem: `member ${formatMemberLabel(own)} still runs at ${own.peerUrls.join(",")}, and two copies of one member corrupt the cluster`,
    advice: "if this machine takes over, stop the other one; if its disk is a copy, empty --data-dir",
  };
}

/** Nobody can promote a learner that has moved, and it cannot update its own URLs, so it must join again. */
export function isMovedLearner(
  listed: Pick<ReportedMember, "peerUrls" | "isLearner"> | undefined,
  self: Pick<ReportedMember, "peerUrls">,
): boolean {
  return listed?.isLearner === true && hasMoved(listed, self);
}
