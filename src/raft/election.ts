/** Starts elections and grants votes (paper, 5.2 and 5.4.1; thesis 3.10, 6.2, 9.6). Pure. */
import { assert } from "#lib/assert.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { formatMessageType, hex } from "./describe.ts";
import { EntryType, type Message, MessageType, NO_BYTES, NONE, raftMessage } from "./message.ts";
import type { Raft } from "./raft.ts";

/** The leader itself requests a `transfer`, which therefore skips the pre-vote and overrides the leader's lease. */
export type CampaignKind = "preElection" | "election" | "transfer";

/** The context of votes for a transfer, as etcd writes it: `CampaignTransfer` in ASCII. */
const TRANSFER_CONTEXT = utf8Encode("CampaignTransfer");

/** Starts an election if this member is allowed to. The name is etcd-io/raft's. */
export function hup(raft: Raft, kind: CampaignKind): void {
  if (raft.role === "leader") {
    raft.logger.debug(() => `${hex(raft.id)} ignoring MsgHup because already leader`);
    return;
  }
  if (!raft.isPromotable()) {
    raft.logger.warn(() => `${hex(raft.id)} is unpromotable and can not campaign`);
    return;
  }
  if (hasUnappliedConfChange(raft)) {
    raft.logger.warn(
      () =>
        `${hex(raft.id)} cannot campaign at term ${raft.term} since there are still pending configuration changes to apply`,
    );
    return;
  }
  raft.logger.info(() => `${hex(raft.id)} is starting a new election at term ${raft.term}`);
  campaign(raft, kind);
}

/** Requests votes from all voters. This member's own vote is counted once it is durable. */
export function campaign(raft: Raft, kind: CampaignKind): void {
  const isPreElection = kind === "preElection";
  if (isPreElection) raft.becomePreCandidate();
  else raft.becomeCandidate();
  const type = isPreElection ? MessageType.preVote : MessageType.vote;
  const term = isPreElection ? raft.term + 1 : raft.term;
  const index = raft.log.lastIndex();
  const logTerm = raft.log.lastTerm();
  const context = kind === "transfer" ? TRANSFER_CONTEXT : NO_BYTES;
  for (const { id } of raft.tracker.voters) {
    if (id === raft.id) {
      raft.messagesAfterAppend.push(raftMessage(getVoteResponseType(type), raft.id, id, term));
      continue;
    }
    raft.logger.info(
      () =>
        `${hex(raft.id)} [logterm: ${logTerm}, index: ${index}] sent ${formatMessageType(type)} request to ${hex(id)} ` +
        `at term ${raft.term}`,
    );
    raft.messages.push(raftMessage(type, raft.id, id, term, { index, logTerm, context }));
  }
}

/**
 * Whether to ignore a vote request because the leader was heard from recently (thesis 6.2). The leader's lease depends
 * on this. A transfer is exempt.
 */
export function shouldIgnoreVoteRequest(raft: Raft, m: Message): boolean {
  const { checkQuorum, electionTicks } = raft.config;
  const inLease = checkQuorum && raft.leader !== NONE && raft.electionElapsed < electionTicks;
  if (!inLease || isTransfer(m)) return false;
  raft.logger.info(
    () =>
      `${describeLastEntryAndVote(raft)} ignored ${formatMessageType(m.type)} from ${hex(m.from)} ` +
      `[logterm: ${m.logTerm}, index: ${m.index}] at term ${raft.term}: lease is not expired ` +
      `(remaining ticks: ${electionTicks - raft.electionElapsed})`,
  );
  return true;
}

/**
 * Responds to a vote or pre-vote request. A member votes once per term, for a candidate whose log is at least as up to
 * date as its own (paper, 5.2 and 5.4.1).
 *
 * Learners also vote, because the candidate may know of a promotion that they have not seen yet. This is safe: a
 * candidate that wrongly counts a learner as a voter has an outdated log, and cannot reach a quorum.
 */
export function handleVoteRequest(raft: Raft, m: Message): void {
  const isPreVote = m.type === MessageType.preVote;
  const canVote =
    m.term >= raft.term &&
    (raft.vote === m.from ||
      (raft.vote === NONE && raft.leader === NONE) ||
      (isPreVote && m.term > raft.term));
  const granted = canVote && raft.log.isUpToDate(m.logTerm, m.index);
  raft.logger.info(
    () =>
      `${describeLastEntryAndVote(raft)} ${granted ? "cast" : "rejected"} ${formatMessageType(m.type)} ` +
      `${granted ? "for" : "from"} ${hex(m.from)} [logterm: ${m.logTerm}, index: ${m.index}] at term ${raft.term}`,
  );
  // A grant carries the requested term, which for a pre-vote differs from ours. A rejection carries our term.
  const term = granted ? m.term : raft.term;
  raft.messagesAfterAppend.push(
    raftMessage(getVoteResponseType(m.type), raft.id, m.from, term, { reject: !granted }),
  );
  if (!granted || isPreVote) return;
  raft.electionElapsed = 0;
  raft.vote = m.from;
}

function getVoteResponseType(type: MessageType): MessageType {
  return type === MessageType.preVote ? MessageType.preVoteResp : MessageType.voteResp;
}

function isTransfer(m: Message): boolean {
  return (
    m.context.length === TRANSFER_CONTEXT.length &&
    m.context.every((byte, at) => byte === TRANSFER_CONTEXT[at])
  );
}

function describeLastEntryAndVote(raft: Raft): string {
  const { log, vote } = raft;
  return `${hex(raft.id)} [logterm: ${log.lastTerm()}, index: ${log.lastIndex()}, vote: ${hex(vote)}]`;
}

/**
 * Whether a committed configuration change has not been applied yet, in which case a campaign might use an outdated
 * configuration. Reads the log in pages of at most `applyingBytesMax`.
 */
function hasUnappliedConfChange(raft: Raft): boolean {
  const { log } = raft;
  const end = log.committed + 1;
  for (let at = log.applied + 1; at < end;) {
    const page = log.slice(at, end, log.applyingBytesMax);
    assert(
      typeof page !== "string" && page.length > 0,
      () => `entries [${at}, ${end}) were compacted unapplied`,
    );
    if (page.some((entry) => entry.type !== EntryType.normal)) return true;
    at += page.length;
  }
  return false;
}
