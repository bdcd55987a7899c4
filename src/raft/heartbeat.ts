/** Heartbeats of a leader (paper, 5.2). Pure. */
import { MessageType } from "./message.ts";
import type { Raft } from "./raft.ts";

/** Sends heartbeats to all peers. Their responses also confirm the pending reads. */
export function broadcastHeartbeat(raft: Raft): void {
  const context = raft.readOnly.heartbeatContext();
  for (const member of raft.tracker.members) {
    if (member.id === raft.id) continue;
    // Cap the commit index at the match index. Beyond it, the follower's entries may differ from the leader's.
    const commit = Math.min(member.match, raft.log.committed);
    raft.send(MessageType.heartbeat, member.id, { commit, context });
    member.recordSentCommit(commit);
  }
}
