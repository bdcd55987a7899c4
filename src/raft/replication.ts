/** Log replication on the leader: appends, snapshots and their responses (paper, 5.3, 7). Pure. */
import { assert } from "#lib/assert.ts";
import { hex } from "./describe.ts";
import { type Message, MessageType, NO_ENTRIES, payloadSize } from "./message.ts";
import type { Progress } from "./progress.ts";
import type { Raft } from "./raft.ts";
import { releaseReads } from "./reads.ts";
import { COMPACTED, UNAVAILABLE } from "./storage.ts";

/**
 * Sends a member its missing entries and the commit index, unless it is paused.
 * @param evenIfEmpty Sends an append even without entries, to probe or to carry the commit index.
 * @returns Whether a message was sent, in which case there may be more to send.
 */
export function sendAppend(raft: Raft, member: Progress, evenIfEmpty: boolean): boolean {
  if (member.isPaused()) return false;
  const { log } = raft;
  const previous = member.next - 1;
  const previousTerm = log.term(previous);
  if (typeof previousTerm === "string") return sendSnapshot(raft, member);

  // A full window still allows an empty append. If the whole window was lost, its rejection reveals that.
  const isWindowFull = member.state === "replicate" && member.inflights.isFull();
  const entries = isWindowFull ? NO_ENTRIES : log.entries(member.next, raft.config.messageBytesMax);
  if (entries === COMPACTED) return sendSnapshot(raft, member);
  if (entries.length === 0 && !evenIfEmpty) return false;
  raft.send(MessageType.app, member.id, {
    index: previous,
    logTerm: previousTerm,
    entries,
    commit: log.committed,
  });
  member.recordSentEntries(entries.length, payloadSize(entries));
  member.recordSentCommit(log.committed);
  return true;
}

/** Sends every peer its missing entries and the commit index. */
export function broadcastAppend(raft: Raft): void {
  for (const member of raft.tracker.members) {
    if (member.id !== raft.id) sendAppend(raft, member, true);
  }
}

/** Like `broadcastAppend`, but skips peers that have all entries. */
export function broadcastEntries(raft: Raft): void {
  for (const member of raft.tracker.members) {
    if (member.id !== raft.id) sendAppend(raft, member, false);
  }
}

/**
 * Commits the entries of this term that a quorum has stored (paper, 5.4.2), and notifies the peers. Returns whether the
 * commit index advanced.
 */
export function commitByQuorum(raft: Raft): boolean {
  if (!raft.log.maybeCommit(raft.term, raft.tracker.committed())) return false;
  releaseReads(raft);
  broadcastAppend(raft);
  return true;
}

/** Handles a peer's append response, or the leader's own acknowledgement. */
export function handleAppendResponse(raft: Raft, member: Progress, m: Message): void {
  member.recentActive = true;
  if (m.reject) {
    handleRejection(raft, member, m);
    return;
  }
  const hasAdvanced = member.acknowledge(m.index);
  // A probe succeeds even if it only confirms the known match index.
  if (!hasAdvanced && !(member.state === "probe" && member.match === m.index)) return;
  switch (member.state) {
    case "probe":
      member.becomeReplicate();
      break;
    case "snapshot":
      // The member may have received any snapshot. What matters is that our log can continue from its match index.
      if (member.match + 1 >= raft.log.firstIndex()) {
        raft.logger.debug(
          () =>
            `${hex(raft.id)} recovered from needing snapshot, resumed sending replication messages to ` +
            `${hex(m.from)} [${member.describe()}]`,
        );
        member.becomeProbe();
        member.becomeReplicate();
      }
      break;
    case "replicate":
      member.inflights.freeUpTo(m.index);
      break;
  }
  const hasCommitted = commitByQuorum(raft);
  if (m.from === raft.id) return;
  // Send the commit index now instead of with the next heartbeat.
  if (!hasCommitted && member.canBumpCommit(raft.log.committed)) sendAppend(raft, member, true);
  // The response may have opened the window for more than one message.
  while (sendAppend(raft, member, false)) {}
  if (m.from === raft.transferee && member.match === raft.log.lastIndex()) {
    raft.logger.info(() => `${hex(raft.id)} sent MsgTimeoutNow to ${hex(m.from)} after received MsgAppResp`);
    raft.send(MessageType.timeoutNow, m.from);
  }
}

/**
 * The member's log does not match at `index`, and its hint names the last entry that might. Our entries with a higher
 * term than the hint cannot match either, so one round can skip a whole term (paper, end of 5.3).
 */
function handleRejection(raft: Raft, member: Progress, m: Message): void {
  raft.logger.debug(
    () =>
      `${hex(raft.id)} received MsgAppResp(rejected, hint: (index ${m.rejectHint}, term ${m.logTerm})) from ` +
      `${hex(m.from)} for index ${m.index}`,
  );
  // etcd 3.4 members send only their last index as the hint, without its term.
  const hint = m.logTerm > 0 ? raft.log.findConflictByTerm(m.rejectHint, m.logTerm).index : m.rejectHint;
  if (!member.reject(m.index, hint)) return;
  raft.logger.debug(() => `${hex(raft.id)} decreased progress of ${hex(m.from)} to [${member.describe()}]`);
  if (member.state === "replicate") member.becomeProbe();
  sendAppend(raft, member, true);
}

/** Sends a snapshot to a member whose next entry has been compacted. Returns whether it was sent. */
function sendSnapshot(raft: Raft, member: Progress): boolean {
  const { log } = raft;
  if (!member.recentActive) {
    raft.logger.debug(() => `ignore sending snapshot to ${hex(member.id)} since it is not recently active`);
    return false;
  }
  const snapshot = log.snapshot();
  if (snapshot === UNAVAILABLE) {
    raft.logger.debug(
      () =>
        `${hex(raft.id)} failed to send snapshot to ${hex(member.id)} because snapshot is temporarily unavailable`,
    );
    return false;
  }
  const { index, term } = snapshot;
  assert(index > 0, () => `entry ${member.next} is compacted, but there is no snapshot`);
  raft.logger.debug(
    () =>
      `${hex(raft.id)} [firstindex: ${log.firstIndex()}, commit: ${log.committed}] sent snapshot[index: ${index}, ` +
      `term: ${term}] to ${hex(member.id)} [${member.describe()}]`,
  );
  member.becomeSnapshot(index);
  raft.logger.debug(
    () => `${hex(raft.id)} paused sending replication messages to ${hex(member.id)} [${member.describe()}]`,
  );
  raft.send(MessageType.snap, member.id, { snapshot });
  return true;
}
