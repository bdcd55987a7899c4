/** Passes events to all checkers, and counts the states that were reached. */
import type { Entry, HardState, Message, Snapshot } from "#raft/message.ts";
import type { ReadState, Role } from "#raft/raft.ts";
import { EventCounts } from "../event-counts.ts";
import { Violation } from "../violation.ts";
import { AckedIsDurable } from "./checkers/acked-is-durable.ts";
import type { Checker, GroupView } from "./checkers/checker.ts";
import { CommitNeverBack } from "./checkers/commit-never-back.ts";
import { JointMajorities } from "./checkers/joint-majorities.ts";
import { LeaderCompleteness } from "./checkers/leader-completeness.ts";
import { LogMatching } from "./checkers/log-matching.ts";
import { OneLeaderPerTerm } from "./checkers/one-leader-per-term.ts";
import { OneVotePerTerm } from "./checkers/one-vote-per-term.ts";
import { ReadsNeverStale } from "./checkers/reads-never-stale.ts";
import { StateMachineSafety } from "./checkers/state-machine-safety.ts";
import type { Membership } from "./config-model.ts";
import { STATES, type State } from "./coverage.ts";
import type { Member } from "./member.ts";

/** A member's state when it was last observed. */
interface Seen {
  term: number;
  role: Role;
  commit: number;
}

export class Observer {
  readonly states = new EventCounts(STATES);
  /** Counts of lost records, and of records that survived after a lost one. */
  readonly torn = { lost: 0, reordered: 0 };
  readonly #checkers: readonly Checker[];
  readonly #seen = new Map<bigint, Seen>();
  /** The member that waits for each proposal. */
  readonly #proposers = new Map<number, bigint>();
  readonly #view: GroupView;
  readonly #leaseReads: boolean;

  constructor(view: GroupView, leaseReads: boolean) {
    this.#view = view;
    this.#leaseReads = leaseReads;
    this.#checkers = [
      // This checker comes first, because it records the history that the others read.
      new StateMachineSafety(view),
      new OneLeaderPerTerm(),
      new OneVotePerTerm(),
      new LogMatching(),
      new LeaderCompleteness(view),
      new JointMajorities(view),
      new CommitNeverBack(),
      new AckedIsDurable(view),
      new ReadsNeverStale(view),
    ];
  }

  countState(state: State): void {
    this.states.add(state);
  }

  countTornRecords(lost: number, reordered: number): void {
    this.torn.lost += lost;
    this.torn.reordered += reordered;
  }

  createViolation(message: string): Violation {
    return new Violation("state-machine-safety", message);
  }

  /** Call after a member has handled an event. */
  observe(member: Member): void {
    const { raft } = member;
    const seen = this.#getSeen(member);
    const { term, role, log } = raft;
    if (role !== seen.role || term !== seen.term) {
      this.#countRole(member, seen);
      const isElected = role === "leader";
      seen.role = role;
      seen.term = term;
      if (isElected) for (const checker of this.#checkers) checker.onElected?.(member);
    }
    if (log.committed !== seen.commit) {
      const from = seen.commit;
      seen.commit = log.committed;
      if (log.committed > from) {
        if (role === "leader") this.#countCommits(member, from);
        for (const checker of this.#checkers) checker.onCommit?.(member, from);
      }
    }
    for (const checker of this.#checkers) checker.onStep?.(member);
  }

  onStart(member: Member): void {
    const { term, role, log } = member.raft;
    this.#seen.set(member.id, { term, role, commit: log.committed });
    for (const checker of this.#checkers) checker.onStart?.(member);
  }

  onWrite(member: Member, entries: readonly Entry[]): void {
    if (entries.length > 0) for (const checker of this.#checkers) checker.onWrite?.(member, entries);
  }

  onSend(m: Message): void {
    for (const checker of this.#checkers) checker.onSend?.(m);
  }

  onPersisted(member: Member, state: HardState): void {
    for (const checker of this.#checkers) checker.onPersisted?.(member, state);
  }

  onApply(member: Member, entry: Entry): void {
    for (const checker of this.#checkers) checker.onApply?.(member, entry);
  }

  onRestore(member: Member, snapshot: Snapshot): void {
    this.countState("snapshots restored");
    for (const checker of this.#checkers) checker.onRestore?.(member, snapshot);
  }

  /** Records that a client of this member has made a proposal. */
  onProposal(member: Member, proposal: number): void {
    this.#proposers.set(proposal, member.id);
  }

  /** Acknowledges the proposal if this member's client waits for it. */
  onProposalApplied(member: Member, proposal: number, index: number): void {
    if (this.#proposers.get(proposal) !== member.id) return;
    this.#proposers.delete(proposal);
    this.countState("proposals acknowledged");
    for (const checker of this.#checkers) checker.onAcknowledged?.(proposal, index);
  }

  onReadRequest(read: number): void {
    for (const checker of this.#checkers) checker.onReadRequest?.(read);
  }

  onReadResponse(member: Member, read: number, state: ReadState): void {
    this.countState("reads answered");
    if (member.raft.role !== "leader") this.countState("reads answered to a follower");
    if (this.#leaseReads) this.countState("reads answered by lease");
    for (const checker of this.#checkers) checker.onReadResponse?.(member, read, state);
  }

  onMembershipChange(member: Member, before: Membership, after: Membership): void {
    this.countState("membership changes");
    if (after.outgoing.size > 0) this.countState("joint configurations entered");
    if (before.outgoing.size > 0) this.countState("joint configurations left");
    for (const id of before.learners) if (after.incoming.has(id)) this.countState("learners promoted");
    if (this.#getSeen(member).role === "leader" && !after.incoming.has(member.id))
      this.countState("leaders removed");
  }

  onSettled(group: readonly Member[]): void {
    for (const checker of this.#checkers) checker.onSettled?.(group);
  }

  #getSeen(member: Member): Seen {
    let seen = this.#seen.get(member.id);
    if (seen === undefined) {
      seen = { term: member.raft.term, role: "follower", commit: member.raft.log.committed };
      this.#seen.set(member.id, seen);
    }
    return seen;
  }

  #countRole({ id, raft }: Member, before: Seen): void {
    const { role, term } = raft;
    if (role === "leader") {
      this.countState("elections won");
      const handsOver = this.#view.members.some((member) => member.isUp && member.raft.transferee === id);
      if (handsOver) this.countState("transfers completed");
    }
    if (role === "candidate") this.countState("candidates");
    if (role === "preCandidate") this.countState("pre-candidates");
    if (role === "follower" && before.role === "candidate") this.countState("elections lost");
    if (role !== "leader" && before.role === "leader") this.countState("leaders that stepped down");
    if (term > 10 && before.term <= 10) this.countState("terms of over ten");
  }

  #countCommits({ raft }: Member, from: number): void {
    const { log, term } = raft;
    this.states.add("entries committed", log.committed - from);
    if (log.termOrZero(from + 1) < term)
      this.countState("entries of an earlier term committed by a later leader");
    for (const member of raft.tracker.members) {
      if (member.state === "probe") this.countState("members probed");
      if (member.state === "snapshot") this.countState("members behind a snapshot");
      if (member.inflights.isFull()) this.countState("windows filled");
    }
  }
}
