/**
 * Why a request's time was up, as far as this member can tell, in etcd's words. Pure. Source: etcd
 * `server/etcdserver/server.go` (parseProposeCtxErr), `errors.go`.
 */
import type { Member } from "../membership/member.ts";
import { NONE, type NodeId } from "../raft/message.ts";
import type { Outcome } from "./effects.ts";
import type { Connections } from "./replica-options.ts";

export interface TimeOutCircumstances {
  readonly memberId: NodeId;
  readonly leader: NodeId;
  /** Monotonic milliseconds, of the last time that this member became the leader; undefined: it never has. */
  readonly electedAt: number | undefined;
  readonly electionMs: number;
  readonly members: readonly Member[];
  readonly connections: Connections;
}

/** @param startedAt When the request was made, in monotonic milliseconds. */
export function timedOut(startedAt: number, circumstances: TimeOutCircumstances): Outcome {
  const suffix = reasonFor(startedAt, circumstances);
  return { type: "failed", reason: "timeout", message: `etcdserver: request timed out${suffix}` };
}

function reasonFor(startedAt: number, circumstances: TimeOutCircumstances): string {
  const { memberId, leader, electedAt, electionMs, members, connections } = circumstances;
  // The leader before was lost some time before this one was elected.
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
  return connected > members.length / 2 ? "" : lost;
}
