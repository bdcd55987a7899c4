/**
 * Adds the likely cause to a timeout error, in etcd's words. Pure. Source: etcd `server/etcdserver/server.go`
 * (parseProposeCtxErr), `errors.go`.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { isMajority } from "#lib/quorum.ts";
import { NONE, type NodeId } from "#raft/message.ts";
import type { RequestOutcome } from "./effects.ts";
import type { PeerConnections } from "./replica-options.ts";

export interface TimeoutContext {
  readonly memberId: NodeId;
  readonly leader: NodeId;
  /** When this member last became the leader, if ever, in monotonic milliseconds. */
  readonly electedAt: number | undefined;
  readonly electionMs: number;
  readonly members: readonly Member[];
  readonly connections: PeerConnections;
}

/**
 * Returns the outcome of a request that timed out.
 * @param startedAt When the request was made, in monotonic milliseconds.
 */
export function buildTimeoutOutcome(startedAt: number, context: TimeoutContext): RequestOutcome {
  const suffix = describeCause(startedAt, context);
  return { type: "failed", reason: "timeout", message: `etcdserver: request timed out${suffix}` };
}

function describeCause(startedAt: number, context: TimeoutContext): string {
  const { memberId, leader, electedAt, electionMs, members, connections } = context;
  // The previous leader failed some time before this member was elected.
  if (electedAt !== undefined && startedAt > electedAt - 2 * electionMs && startedAt < electedAt) {
    return ", possibly due to previous leader failure";
  }
  const wasConnected = (id: NodeId): boolean => {
    const since = connections.activeSince(id);
    return since !== undefined && since < startedAt;
  };
  const lost = ", possibly due to connection lost";
  if (leader === NONE) return "";
  if (leader !== memberId) return wasConnected(leader) ? "" : lost;
  const connected = members.filter(({ id }) => id === memberId || wasConnected(id)).length;
  return isMajority(connected, members.length) ? "" : lost;
}
