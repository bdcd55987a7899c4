/**
 * The Raft state machine of one member. Pure: it reacts only to messages and ticks. `raw-node.ts` collects its output
 * from `messages`, `messagesAfterAppend`, `readStates` and the log.
 *
 * Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (the paper), Ongaro, "Consensus:
 * Bridging Theory and Practice" (the thesis), and etcd-io/raft, which defines the messages.
 */
import { assert, unreachable } from "#lib/assert.ts";
import { stepCandidate } from "./candidate.ts";
import { asV2, type ConfChange, type ConfState } from "./conf.ts";
import { type ConfChangeResult, changeConfig, restoreConfig } from "./confchange.ts";
import { formatMessageType, hex } from "./describe.ts";
import { handleVoteRequest, hup, shouldIgnoreVoteRequest } from "./election.ts";
import { stepFollower } from "./follower.ts";
import { appendAsLeader, stepLeader } from "./leader.ts";
import { RaftLog } from "./log.ts";
import {
  EntryType,
  entriesSize,
  type HardState,
  isEmptyHardState,
  type Message,
  type MessageFields,
  MessageType,
  NO_BYTES,
  NONE,
  type NodeId,
  payloadSize,
  proposal,
  raftMessage,
  type Snapshot,
} from "./message.ts";
import { checkConfig, type RaftConfig } from "./raft-config.ts";
import type { RaftLogger } from "./raft-logger.ts";
import { ReadOnly } from "./read-only.ts";
import { broadcastEntries, commitByQuorum } from "./replication.ts";
import { Tracker } from "./tracker.ts";

export type Role = "follower" | "preCandidate" | "candidate" | "leader";

/** A `dropped` proposal will never be committed, so it is safe to retry. */
export type StepResult = "accepted" | "dropped";

/** The read identified by `context` may be served once `index` is applied. */
export interface ReadState {
  readonly index: number;
  readonly context: Uint8Array;
}

export class Raft {
  readonly id: NodeId;
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly tracker: Tracker;
  readonly logger: RaftLogger;

  term = 0;
  vote = NONE;
  role: Role = "follower";
  leader = NONE;
  isLearner = false;

  /** Messages to peers that may be sent immediately. */
  messages: Message[] = [];
  /**
   * Votes and acknowledgements. They must not be sent, or counted locally, until the log and hard state that they
   * reflect are durable (thesis 3.8).
   */
  messagesAfterAppend: Message[] = [];
  readStates: ReadState[] = [];

  /** Leader: reads that wait for a quorum. */
  readonly readOnly = new ReadOnly();
  /** Leader: reads that came before it had committed an entry of its term (thesis 6.4, step 1). */
  readsBeforeCommit: Message[] = [];
  /** Leader: the target of a leadership transfer, during which proposals are dropped (thesis 3.10). */
  transferee = NONE;
  /**
   * Leader: an index at or after the last configuration change in the log. No further change is accepted until this
   * index is applied, because changes must happen one at a time (thesis 4.1).
   */
  pendingConfIndex = 0;
  /** Leader: a lower bound on the bytes of uncommitted data. */
  uncommittedBytes = 0;

  /** Ticks since the last leader contact (follower), the campaign's start (candidate) or the quorum check (leader). */
  electionElapsed = 0;
  /** Leader: ticks since the last heartbeats. */
  heartbeatElapsed = 0;
  /** The election timeout in ticks. It is randomized on each change of role or term. */
  electionTimeout = 0;

  /** @throws InvariantError if the stored state is inconsistent, RefusedError for an invalid configuration. */
  constructor(config: RaftConfig) {
    checkConfig(config);
    const { storage } = config;
    this.id = config.id;
    this.config = config;
    this.logger = config.logger;
    this.log = new RaftLog(storage, config.logger, config.applyingBytesMax);
    this.tracker = new Tracker(config.inflightMessagesMax, config.inflightBytesMax);

    const { hardState, confState } = storage.initialState();
    this.#switchConfig(restoreConfig(confState));
    if (!isEmptyHardState(hardState)) this.#loadHardState(hardState);
    if (config.applied > 0) this.log.appliedTo(config.applied, 0);
    this.becomeFollower(this.term, NONE);
    this.logger.info(
      () =>
        `newRaft ${hex(this.id)} [peers: [${this.tracker.voters.map((voter) => hex(voter.id)).join(",")}], ` +
        `term: ${this.term}, commit: ${this.log.committed}, applied: ${this.log.applied}, ` +
        `lastindex: ${this.log.lastIndex()}, lastterm: ${this.log.lastTerm()}]`,
    );
  }

  hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  tick(): void {
    if (this.role === "leader") this.#tickLeader();
    else this.#tickElection();
    this.#checkInvariants();
  }

  /** Handles a message from a peer or from this member itself. The message is never modified. */
  step(m: Message): StepResult {
    if (m.term > this.term) {
      if (!this.#acceptHigherTerm(m)) return "accepted";
    } else if (m.term !== 0 && m.term < this.term) {
      this.#handleLowerTerm(m);
      return "accepted";
    }
    const result = this.#dispatch(m);
    this.#checkInvariants();
    return result;
  }

  /** Queues a message to a peer, in the current term. */
  send(type: MessageType, to: NodeId, fields?: MessageFields): void {
    assert(to !== this.id, () => `${formatMessageType(type)} to this member itself`);
    this.messages.push(raftMessage(type, this.id, to, this.term, fields));
  }

  /** Queues an append response. It is delivered, even to this member, only once earlier writes are durable. */
  acknowledge(to: NodeId, fields?: MessageFields): void {
    this.messagesAfterAppend.push(raftMessage(MessageType.appResp, this.id, to, this.term, fields));
  }

  /** Forwards a request and keeps its sender. Proposals and reads carry no term, so any leader accepts them. */
  forwardToLeader(m: Message): void {
    const from = m.from === NONE ? this.id : m.from;
    const term = m.type === MessageType.prop || m.type === MessageType.readIndex ? 0 : this.term;
    this.messages.push(raftMessage(m.type, from, this.leader, term, m));
  }

  becomeFollower(term: number, leader: NodeId): void {
    this.#reset(term);
    this.role = "follower";
    this.leader = leader;
    this.logger.info(() => `${hex(this.id)} became follower at term ${this.term}`);
  }

  /** Starts an election in the next term, and votes for this member (paper, 5.2). */
  becomeCandidate(): void {
    assert(this.role !== "leader", () => `leader ${this.id} of term ${this.term} cannot become a candidate`);
    this.#reset(this.term + 1);
    this.role = "candidate";
    this.vote = this.id;
    this.logger.info(() => `${hex(this.id)} became candidate at term ${this.term}`);
  }

  /** Starts a pre-vote, which finds out whether an election could be won. Term and vote do not change (thesis 9.6). */
  becomePreCandidate(): void {
    assert(this.role !== "leader", () => `leader ${this.id} of term ${this.term} cannot ask for pre-votes`);
    this.role = "preCandidate";
    this.tracker.resetVotes();
    this.leader = NONE;
    this.logger.info(() => `${hex(this.id)} became pre-candidate at term ${this.term}`);
  }

  becomeLeader(): void {
    assert(this.role !== "follower", () => `follower ${this.id} cannot lead term ${this.term} unelected`);
    this.#reset(this.term);
    this.role = "leader";
    this.leader = this.id;
    const own = this.tracker.progress(this.id);
    assert(
      own !== undefined,
      () => `${this.id} won the election of term ${this.term} without being a member`,
    );
    own.becomeReplicate();
    own.recentActive = true;
    // The entries from earlier terms may hold a configuration change. Rather than search them, wait until they are all
    // applied.
    this.pendingConfIndex = this.log.lastIndex();
    const appended = appendAsLeader(this, [proposal(NO_BYTES)]);
    assert(appended, () => `the first entry of term ${this.term} was rejected`);
    this.logger.info(() => `${hex(this.id)} became leader at term ${this.term}`);
  }

  /** Whether this member may be elected: it must be a voter without a pending snapshot. */
  isPromotable(): boolean {
    const own = this.tracker.progress(this.id);
    return own !== undefined && !own.isLearner && !this.log.hasSnapshotPending();
  }

  /** Call when the state machine applies a configuration change. @throws RefusedError if the change is invalid. */
  applyConfChange(change: ConfChange): ConfState {
    // No entry after a pending snapshot is applied. So this change precedes the snapshot, whose configuration is
    // already active and includes it.
    if (this.log.hasSnapshotPending()) return this.tracker.config;
    return this.#switchConfig(changeConfig(this.tracker.config, asV2(change)));
  }

  /** Records that entries up to `index`, totalling `bytes`, were applied. */
  appliedTo(index: number, bytes: number): void {
    const applied = Math.max(index, this.log.applied);
    this.log.appliedTo(applied, bytes);
    if (!this.tracker.config.autoLeave || this.role !== "leader" || applied < this.pendingConfIndex) return;
    // An empty change leaves the joint configuration. No size limit can drop it, but a leadership transfer can. In that
    // case either the new leader proposes it, or the transfer fails and we retry when the next entry is applied.
    const leave = [proposal(NO_BYTES, EntryType.confChangeV2)];
    const result = this.step(this.#localMessage(MessageType.prop, { entries: leave }));
    const config = this.tracker.describeConfig();
    if (result === "accepted") {
      this.logger.info(() => `initiating automatic transition out of joint configuration ${config}`);
    } else {
      this.logger.debug(
        () =>
          `not initiating automatic transition out of joint configuration ${config}: raft proposal dropped`,
      );
    }
  }

  /**
   * Whether an entry of the current term is committed. Only then does a leader know the true commit index (paper,
   * section 8).
   */
  hasCommittedInTerm(): boolean {
    return this.log.termOrZero(this.log.committed) === this.term;
  }

  /**
   * Replaces the log and the configuration with a received snapshot.
   * @returns False if the log already covers the snapshot, or if the snapshot does not list this member.
   */
  restoreSnapshot(snapshot: Snapshot): boolean {
    const { index, term, confState } = snapshot;
    if (index <= this.log.committed) return false;
    assert(this.role === "follower", () => `snapshot at ${index} reached a ${this.role}`);
    const { voters, learners, votersOutgoing } = confState;
    if (![voters, learners, votersOutgoing].some((ids) => ids.includes(this.id))) {
      this.logger.warn(
        () =>
          `${hex(this.id)} attempted to restore snapshot but it is not in the ConfState; should never happen`,
      );
      return false;
    }
    const describePosition = (): string =>
      `${hex(this.id)} [commit: ${this.log.committed}, lastindex: ${this.log.lastIndex()}, lastterm: ${this.log.lastTerm()}]`;
    if (this.log.matchTerm(term, index)) {
      this.logger.info(
        () => `${describePosition()} fast-forwarded commit to snapshot [index: ${index}, term: ${term}]`,
      );
      this.log.commitTo(index);
      return false;
    }
    // Validate the configuration before changing any state.
    const restored = restoreConfig(confState);
    this.log.restore(snapshot);
    this.#switchConfig(restored);
    this.logger.info(() => `${describePosition()} restored snapshot [index: ${index}, term: ${term}]`);
    return true;
  }

  /** Creates a message from this member to itself. */
  #localMessage(type: MessageType, fields?: MessageFields): Message {
    return raftMessage(type, this.id, NONE, 0, fields);
  }

  #dispatch(m: Message): StepResult {
    switch (m.type) {
      case MessageType.hup:
        hup(this, this.config.preVote ? "preElection" : "election");
        return "accepted";
      case MessageType.storageAppendResp:
        if (m.index !== 0) this.log.unstable.stableTo(m.logTerm, m.index);
        if (m.snapshot !== undefined) this.#onSnapshotStored(m.snapshot);
        return "accepted";
      case MessageType.storageApplyResp: {
        const last = m.entries.at(-1);
        if (last === undefined) return "accepted";
        this.appliedTo(last.index, entriesSize(m.entries));
        this.uncommittedBytes = Math.max(0, this.uncommittedBytes - payloadSize(m.entries));
        return "accepted";
      }
      case MessageType.vote:
      case MessageType.preVote:
        handleVoteRequest(this, m);
        return "accepted";
      default:
        return this.#dispatchByRole(m);
    }
  }

  #dispatchByRole(m: Message): StepResult {
    switch (this.role) {
      case "leader":
        return stepLeader(this, m);
      case "follower":
        return stepFollower(this, m);
      case "candidate":
      case "preCandidate":
        return stepCandidate(this, m);
      default:
        return unreachable(this.role);
    }
  }

  /** Steps down on a message with a higher term (paper, 5.1). Returns false if the message must be ignored. */
  #acceptHigherTerm(m: Message): boolean {
    const { type } = m;
    if ((type === MessageType.vote || type === MessageType.preVote) && shouldIgnoreVoteRequest(this, m))
      return false;
    // Pre-votes and their grants carry a future term that no member has entered.
    if (type === MessageType.preVote || (type === MessageType.preVoteResp && !m.reject)) return true;
    this.logger.info(
      () =>
        `${hex(this.id)} [term: ${this.term}] received a ${formatMessageType(type)} message with higher term from ` +
        `${hex(m.from)} [term: ${m.term}]`,
    );
    const fromLeader =
      type === MessageType.app || type === MessageType.heartbeat || type === MessageType.snap;
    this.becomeFollower(m.term, fromLeader ? m.from : NONE);
    return true;
  }

  #handleLowerTerm(m: Message): void {
    const { checkQuorum, preVote } = this.config;
    const { type } = m;
    if ((checkQuorum || preVote) && (type === MessageType.heartbeat || type === MessageType.app)) {
      // The sender leads an older term, and its lease stops us from winning an election. Our term in the response makes
      // it step down (thesis 6.2, 9.6).
      this.acknowledge(m.from);
    } else if (type === MessageType.preVote) {
      // Without a response, a candidate with an older term but the only complete log could wait forever.
      handleVoteRequest(this, m);
    } else if (type === MessageType.storageAppendResp) {
      // Entries written in an older term may have been replaced since, by a write that is still under way.
      if (m.index !== 0) {
        this.logger.info(
          () =>
            `${hex(this.id)} [term: ${this.term}] ignored entry appends from a ${formatMessageType(type)} message ` +
            `with lower term [term: ${m.term}]`,
        );
      }
      // A snapshot holds committed state, so it is valid whichever term it was stored in.
      if (m.snapshot !== undefined) this.#onSnapshotStored(m.snapshot);
    } else {
      this.logger.info(
        () =>
          `${hex(this.id)} [term: ${this.term}] ignored a ${formatMessageType(type)} message with lower term from ` +
          `${hex(m.from)} [term: ${m.term}]`,
      );
    }
  }

  #tickElection(): void {
    this.electionElapsed += 1;
    if (this.electionElapsed < this.electionTimeout || !this.isPromotable()) return;
    this.electionElapsed = 0;
    this.step(this.#localMessage(MessageType.hup));
  }

  #tickLeader(): void {
    this.heartbeatElapsed += 1;
    this.electionElapsed += 1;
    if (this.electionElapsed >= this.config.electionTicks) {
      this.electionElapsed = 0;
      if (this.config.checkQuorum) this.step(this.#localMessage(MessageType.checkQuorum));
      // A transfer that has not finished within an election timeout has failed.
      this.transferee = NONE;
    }
    if (this.role === "leader" && this.heartbeatElapsed >= this.config.heartbeatTicks) {
      this.heartbeatElapsed = 0;
      this.step(this.#localMessage(MessageType.beat));
    }
  }

  /** Clears the state of the previous term or role. */
  #reset(term: number): void {
    assert(term >= this.term, () => `term would decrease from ${this.term} to ${term}`);
    if (term !== this.term) {
      this.term = term;
      this.vote = NONE;
    }
    this.leader = NONE;
    this.transferee = NONE;
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    const { electionTicks, random } = this.config;
    this.electionTimeout = electionTicks + random(electionTicks);

    this.tracker.resetVotes();
    const last = this.log.lastIndex();
    for (const member of this.tracker.members) {
      member.restart(last + 1);
      if (member.id === this.id) member.acknowledge(last);
    }
    this.pendingConfIndex = 0;
    this.uncommittedBytes = 0;
    this.readOnly.reset();
    this.readsBeforeCommit = [];
  }

  #loadHardState(state: HardState): void {
    const { committed } = this.log;
    const last = this.log.lastIndex();
    assert(
      state.commit >= committed && state.commit <= last,
      () =>
        `stored commit index ${state.commit} is out of range [${committed}, ${last}]: was the log truncated or lost?`,
    );
    this.log.committed = state.commit;
    this.term = state.term;
    this.vote = state.vote;
  }

  #onSnapshotStored(snapshot: Snapshot): void {
    this.log.unstable.stableSnapTo(snapshot.index);
    this.appliedTo(snapshot.index, 0);
  }

  /** Activates a configuration and adjusts this member's role to it. */
  #switchConfig(result: ConfChangeResult): ConfState {
    const { config, added } = result;
    this.tracker.adopt(config, added, this.log.lastIndex());
    this.logger.info(() => `${hex(this.id)} switched to configuration ${this.tracker.describeConfig()}`);
    const own = this.tracker.progress(this.id);
    this.isLearner = own?.isLearner ?? false;
    if (this.role !== "leader") return config;
    if (own === undefined || this.isLearner) {
      if (this.config.stepDownOnRemoval) this.becomeFollower(this.term, NONE);
      return config;
    }
    if (config.voters.length === 0) return config;
    // A smaller quorum may commit more entries. New members are probed without waiting for a heartbeat.
    if (!commitByQuorum(this)) broadcastEntries(this);
    if (!this.tracker.voters.some((voter) => voter.id === this.transferee)) this.transferee = NONE;
    return config;
  }

  #checkInvariants(): void {
    const { applied, applying, committed } = this.log;
    assert(
      applied <= applying && applying <= committed,
      () => `applied ${applied} <= applying ${applying} <= committed ${committed} does not hold`,
    );
    assert(
      this.role !== "leader" || this.leader === this.id,
      () => `leader ${this.id} of term ${this.term} records ${this.leader} as the leader`,
    );
  }
}
