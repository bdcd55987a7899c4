/** Decides whether a machine may start with the data on its disk (docs/internals/replacement.md, "Returning with data"). Pure. */

import type { Registrant } from "#client/registration/rules.ts";
import type { Member } from "#etcd/members/member.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { TokenState } from "../membership/founding.ts";
import { decideJoin, labelOf, type Newcomer, sharesUrl } from "./decide-join.ts";
import type { Observation } from "./liveness.ts";

export type OwnData =
  | { readonly type: "member"; readonly clusterId: bigint; readonly nodeId: bigint }
  | { readonly type: "damaged"; readonly reason: string };

export interface Returner extends Newcomer {
  readonly data: OwnData;
  /** The cluster that the token follows. */
  readonly clusterId: bigint;
  readonly rejoin: boolean;
  /** Whether the member was removed on purpose. */
  readonly hasLeft?: boolean;
}

export type RestartDecision =
  | { readonly type: "start" }
  | { readonly type: "wait" | "moveAside"; readonly reason: string }
  | { readonly type: "refuse"; readonly code: ErrorCode; readonly reason: string };

export const START = { type: "start" } as const;
const ADVICE = "to move that data aside and join as a new member, set --rejoin";

/** @param seen The token's cluster, which has a quorum without this machine. Undefined if no survey succeeded. */
export function decideRestart(self: Returner, seen: Observation | undefined): RestartDecision {
  const { data } = self;
  const unusable = (code: ErrorCode, reason: string): RestartDecision =>
    self.rejoin ? { type: "moveAside", reason } : { type: "refuse", code, reason: `${reason}; ${ADVICE}` };
  if (data.type === "damaged") {
    if (seen !== undefined || !self.rejoin) return unusable("data_damaged", data.reason);
    // A recovery may need the readable part.
    return {
      type: "wait",
      reason: `${data.reason}; it stays in place until the token's cluster has a quorum; to found a new cluster, empty --data-dir`,
    };
  }
  // The cluster may be waiting for this member's vote.
  if (seen === undefined) return START;
  if (data.clusterId !== self.clusterId) {
    const reason = `the data belongs to cluster ${formatId(data.clusterId)}, but the join URL to cluster ${formatId(self.clusterId)}`;
    const next = decideJoin({ ...self, isSpare: false }, seen, false);
    if (next.type !== "full")
      return unusable("other_cluster", `${reason}; check --data-dir and the join URL`);
    // A wrong join URL must not take the members of a healthy cluster.
    const kept = `${reason}, which does not need this machine; check --data-dir and the join URL`;
    return { type: self.isSpare && self.rejoin ? "wait" : "refuse", code: "other_cluster", reason: kept };
  }
  const own = seen.members.find(({ id }) => id === data.nodeId);
  // A service manager restarts a member that has left, which must not take its place again.
  if (own === undefined && self.hasLeft) {
    const reason = `member ${formatId(data.nodeId)} has left the cluster on purpose; to use this machine again, empty --data-dir`;
    return { type: "refuse", code: "member_removed", reason };
  }
  if (own === undefined)
    return unusable(
      "member_removed",
      `the data belongs to member ${formatId(data.nodeId)}, which was removed from the cluster`,
    );
  if (!hasMoved(own, self)) return START;
  if (seen.liveness.get(own.id)?.type === "alive") return refuseCopy(own);
  // In some releases of etcd, an update of the peer URLs also makes a learner look like a voter.
  if (own.isLearner)
    return unusable("member_moved", `the data belongs to learner ${labelOf(own)}, which had another address`);
  return START;
}

/** Other machines would found a second cluster with a token that the data's cluster has not reported to. */
export function refuseIfUnused(
  self: Registrant,
  { descriptor, registrations }: TokenState,
  dateMs: number,
): RestartDecision {
  const isFounder = registrations.some((each) => each.name === self.name || sharesUrl(each, self));
  if (descriptor === undefined || dateMs > descriptor.foundUntil || isFounder) return START;
  const reason =
    "it has the data of a cluster that this token did not found, so other machines could found a second cluster; " +
    'to keep that cluster, run `quorate adopt --discovery "$JOIN_URL" --endpoints URL` while it runs; otherwise empty --data-dir';
  return { type: "refuse", code: "token_unused", reason };
}

export function refuseCopy(own: Member): RestartDecision {
  const reason =
    `member ${labelOf(own)} still runs at ${own.peerUrls.join(",")}, and two copies of one member corrupt the cluster; ` +
    "if this machine takes over, stop the other one; if its disk is a copy, empty --data-dir";
  return { type: "refuse", code: "id_taken", reason };
}

/** Whether the peer URLs differ, in any order. */
export function hasMoved(listed: Pick<Member, "peerUrls">, { peerUrls }: Pick<Member, "peerUrls">): boolean {
  return listed.peerUrls.toSorted().join() !== peerUrls.toSorted().join();
}
