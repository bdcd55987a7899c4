import { must } from "#lib/assert.ts";
import { type ConfState, compareIds, describeConfig, EMPTY_CONF_STATE } from "./conf.ts";
import { Inflights } from "./inflights.ts";
import { Progress } from "./progress.ts";
import { jointCommitted, jointVote, type VoteResult } from "./quorum.ts";

/** The votes counted so far. Only `result` decides the election, and the counts are for log lines. */
export interface VoteTally {
  readonly granted: number;
  readonly rejected: number;
  readonly result: VoteResult;
}

const getMatch = (voter: Progress): number => voter.match;
const isRecentlyActive = (voter: Progress): boolean => voter.recentActive;

/**
 * Tracks the active configuration, each member's progress, and the votes of the current election. Member lists are
 * built when the configuration changes, so that nothing is looked up or sorted per message.
 */
export class Tracker {
  /** The limits of each member's window (see `Inflights`). */
  readonly maxInflight: number;
  readonly maxInflightBytes: number;

  #config = EMPTY_CONF_STATE;
  #progress = new Map<bigint, Progress>();
  #members: readonly Progress[] = [];
  #voters: readonly Progress[] = [];
  #incoming: readonly Progress[] = [];
  #outgoing: readonly Progress[] = [];
  readonly #votes = new Map<bigint, boolean>();

  constructor(maxInflight: number, maxInflightBytes: number) {
    this.maxInflight = maxInflight;
    this.maxInflightBytes = maxInflightBytes;
  }

  get config(): ConfState {
    return this.#config;
  }

  /** All members, sorted by id. */
  get members(): readonly Progress[] {
    return this.#members;
  }

  /** The voters of both halves, sorted by id. */
  get voters(): readonly Progress[] {
    return this.#voters;
  }

  /** The member's progress; undefined if it is not in the configuration. */
  progress(id: bigint): Progress | undefined {
    return this.#progress.get(id);
  }

  /**
   * Activates a configuration from confchange.ts. Remaining members keep their progress.
   * @param added Members whose progress is reset even if they are known.
   * @param lastIndex The leader's last index, from which a new member is probed.
   */
  adopt(config: ConfState, added: ReadonlySet<bigint>, lastIndex: number): void {
    const progress = new Map<bigint, Progress>();
    const learners = new Set(config.learners);
    const ids = new Set([...config.voters, ...config.votersOutgoing, ...config.learners]);
    for (const id of [...ids].toSorted(compareIds)) {
      const known = added.has(id) ? undefined : this.#progress.get(id);
      const member = known ?? this.#newProgress(id, lastIndex);
      member.isLearner = learners.has(id);
      progress.set(id, member);
    }
    const member = (id: bigint): Progress => must(progress.get(id), () => `no progress for ${id}`);
    this.#config = config;
    this.#progress = progress;
    this.#members = [...progress.values()];
    this.#voters = this.#members.filter((each) => !each.isLearner);
    this.#incoming = config.voters.map(member);
    this.#outgoing = config.votersOutgoing.map(member);
  }

  /** Whether the configuration has exactly one voter. */
  isSingleton(): boolean {
    return this.#incoming.length === 1 && this.#outgoing.length === 0;
  }

  /** The largest index that a quorum has acknowledged; Infinity while there are no voters. */
  committed(): number {
    return jointCommitted(this.#incoming, this.#outgoing, getMatch);
  }

  /** Whether a quorum has responded since `recentActive` was last cleared (thesis §6.2). */
  isQuorumActive(): boolean {
    return jointVote(this.#incoming, this.#outgoing, isRecentlyActive) === "won";
  }

  /** Tallies the given votes. @param vote Returns undefined for a voter that has not responded. */
  voteResult(vote: (voter: bigint) => boolean | undefined): VoteResult {
    return jointVote(this.#incoming, this.#outgoing, (voter) => vote(voter.id));
  }

  resetVotes(): void {
    this.#votes.clear();
  }

  /** Records a member's first vote in an election and ignores later ones (Raft §5.2). */
  recordVote(id: bigint, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  /** Tallies the election so far. Votes from members that have since left the configuration are not counted. */
  tallyVotes(): VoteTally {
    let granted = 0;
    let rejected = 0;
    for (const voter of this.#voters) {
      const vote = this.#votes.get(voter.id);
      if (vote === true) granted++;
      else if (vote === false) rejected++;
    }
    return { granted, rejected, result: this.voteResult((id) => this.#votes.get(id)) };
  }

  /** Formats one line per member, with decimal ids: `2: StateReplicate match=11 next=12`. */
  describeMembers(): string {
    return this.#members.map((member) => `${member.id}: ${member.describe()}\n`).join("");
  }

  /** Formats the configuration for log lines: `voters=(1 2 3)&&(1) autoleave`. */
  describeConfig(): string {
    return describeConfig(this.#config);
  }

  /** A new member starts as recently active, so that a quorum check does not fail before the member can respond. */
  #newProgress(id: bigint, lastIndex: number): Progress {
    const inflights = new Inflights(this.maxInflight, this.maxInflightBytes);
    const member = new Progress(id, Math.max(lastIndex, 1), false, inflights);
    member.recentActive = true;
    return member;
  }
}
