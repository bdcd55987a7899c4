/**
 * One member as a state machine: the Raft core, the in-memory log and the replicated state. Pure and deterministic: the
 * same inputs produce the same effects, so a simulator can run whole nodes.
 *
 * In each turn, call `setTime`, deliver the inputs, then perform the result of `takeEffects` in order. Report completed
 * effects as further inputs.
 *
 * Invariant: an applied entry is stored locally, and the write of the hard state that commits it has been issued. So a
 * snapshot never exceeds the stored commit index, provided that its WAL mark follows the earlier writes.
 */

import type { Downgrade } from "#etcd-core/cluster/member-buckets.ts";
import type { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { parseSnapshotMembership, ReplicatedState } from "#etcd-core/cluster/replicated-state.ts";
import type { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { assert } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { hex } from "#raft/describe.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  EntryType,
  type Message,
  MessageType,
  NONE,
  type NodeId,
} from "#raft/message.ts";
import { RawNode } from "#raft/raw-node.ts";
import type { Ready, SoftState } from "#raft/ready.ts";
import type { Status } from "#raft/status.ts";
import { Applier } from "./applier.ts";
import { EffectQueue } from "./effect-queue.ts";
import type { DiskWrite, Effect, RequestOutcome } from "./effects.ts";
import { findLastFatalEntry } from "./fatal-entry.ts";
import { LeaderTasks } from "./leader-tasks.ts";
import { LinearizableReads } from "./linearizable-reads.ts";
import { MemberVersions } from "./member-versions.ts";
import { PendingRequests } from "./pending-requests.ts";
import { ProposalQueue } from "./proposal-queue.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { ReplicaLog } from "./replica-log.ts";
import type { Now, ReplicaOptions, ReplicaSettings } from "./replica-options.ts";
import { RequestIds } from "./request-ids.ts";
import { getRequestTimeoutMs, Requests } from "./requests.ts";
import { SelfAnnouncement } from "./self-announcement.ts";
import { SnapshotKeeper } from "./snapshot-keeper.ts";
import { buildTimeoutOutcome } from "./timeout-outcome.ts";

/** etcd's values (`server/etcdserver/raft.go`). */
const MESSAGE_BYTES_MAX = 2 ** 20;
const INFLIGHT_MESSAGES_MAX = 512;
/** Limits that etcd lacks. When one is reached, further appends, proposals or committed entries wait. */
const INFLIGHT_BYTES_MAX = 2 ** 24;
const UNCOMMITTED_BYTES_MAX = 2 ** 28;
const APPLYING_BYTES_MAX = 2 ** 26;
/**
 * A member sends no messages while one write to its log has taken this many election timeouts. It can neither vote nor
 * acknowledge an entry then, but its heartbeats would keep it the leader, and keep its peers from seeing that it is gone.
 * etcd falls silent at once, because it writes and sends in one loop.
 */
const STALL_ELECTIONS = 5;

export class Replica {
  /** The entry point for proposals and linearizable reads. */
  readonly requests: Requests;
  readonly versions: MemberVersions;
  readonly #options: ReplicaSettings;
  readonly #core: RawNode;
  readonly #log: ReplicaLog;
  readonly #state: ReplicatedState;
  readonly #applier: Applier;
  readonly #snapshots: SnapshotKeeper;
  readonly #ids: RequestIds;
  readonly #pending = new PendingRequests();
  readonly #proposals = new ProposalQueue();
  readonly #reads = new LinearizableReads();
  readonly #announcement: SelfAnnouncement;
  readonly #leaderTasks: LeaderTasks;
  #now: Now;

  readonly #effects = new EffectQueue();
  /**
   * Unfinished writes, oldest first. A write without `mustSync` is only listed if it has to wait for an earlier write.
   */
  #writes: DiskWrite[] = [];
  /** For how many ticks the oldest write has been unfinished. */
  #writeTicks = 0;
  /** When this member last became the leader, in monotonic milliseconds. */
  #electedAt: number | undefined = undefined;
  #reportedLeader: NodeId = NONE;
  #reportedFatalIndex = 0;

  /** @throws InvariantError, RefusedError if the stored state is inconsistent. */
  constructor({ stored, v3, initialMembers, now, ...options }: ReplicaOptions) {
    const { memberId } = options;
    this.#options = options;
    this.#now = now;
    this.#ids = new RequestIds(memberId, Number(now.wall / 1_000_000n));
    this.#state = new ReplicatedState(options.clusterId, initialMembers, v3, stored.snapshot);
    this.versions = new MemberVersions(options, this.#state);
    this.#log = new ReplicaLog(stored);
    this.#core = new RawNode({
      id: memberId,
      electionTicks: options.electionTicks,
      heartbeatTicks: 1,
      storage: this.#log,
      applied: this.#state.applied,
      asyncStorageWrites: true,
      messageBytesMax: MESSAGE_BYTES_MAX,
      applyingBytesMax: APPLYING_BYTES_MAX,
      uncommittedBytesMax: UNCOMMITTED_BYTES_MAX,
      inflightMessagesMax: INFLIGHT_MESSAGES_MAX,
      inflightBytesMax: INFLIGHT_BYTES_MAX,
      checkQuorum: true,
      preVote: options.preVote,
      readOnly: "safe",
      disableProposalForwarding: false,
      disableConfChangeValidation: false,
      stepDownOnRemoval: false,
      logger: options.logger,
      random: options.random,
    });
    this.requests = new Requests({
      ids: this.#ids,
      pending: this.#pending,
      proposals: this.#proposals,
      reads: this.#reads,
      effects: this.#effects,
      requestBytesMax: options.requestBytesMax,
      timeoutMs: getRequestTimeoutMs(this.#electionMs),
      applyGap: () => this.committed - this.applied,
    });
    this.requests.now = now.monotonicMs;
    const context: ReplicaContext = {
      settings: options,
      core: this.#core,
      log: this.#log,
      state: this.#state,
      versions: this.versions,
      requests: this.requests,
      pending: this.#pending,
      ids: this.#ids,
      effects: this.#effects,
    };
    this.#snapshots = new SnapshotKeeper(context);
    this.#leaderTasks = new LeaderTasks(context);
    this.#applier = new Applier(context, this.#leaderTasks, stored.entries.at(-1));
    this.#announcement = new SelfAnnouncement(context, this.#proposals);
    this.#applier.begin();
    this.#announcement.proposeIfDue();
  }

  /** The applied tree. */
  get store(): TreeStore {
    return this.#state.store;
  }

  /** The applied membership. */
  get cluster(): RaftCluster {
    return this.#state.cluster;
  }

  /** The applied v3 state. A snapshot from the leader replaces this object. */
  get v3(): V3Machine {
    return this.#state.v3;
  }

  get downgrade(): Downgrade {
    return this.#state.downgrade;
  }

  /** Index of the last entry applied to the tree. */
  get applied(): number {
    return this.#state.applied;
  }

  get committed(): number {
    return this.#core.raft.log.committed;
  }

  get term(): number {
    return this.#core.raft.term;
  }

  /** 0 if no leader is known. */
  get leader(): NodeId {
    return this.#core.raft.leader;
  }

  /** Copies the Raft status. Use the getters on hot paths. */
  status(): Status {
    return this.#core.status();
  }

  /** Sets the time for the following inputs, and fails the requests that have timed out. */
  setTime(now: Now): void {
    this.#now = now;
    this.requests.now = now.monotonicMs;
    for (const { ticket, startedAt, v3 } of this.#pending.takeExpired(now.monotonicMs)) {
      if (this.#announcement.handleTimeout(ticket)) continue;
      if (v3 !== undefined && this.#proposals.isWaiting(ticket)) this.#effects.respond(ticket, NOT_PROPOSED);
      else this.#effects.respond(ticket, this.#buildTimeoutOutcome(startedAt));
    }
  }

  /** Call once per heartbeat interval. */
  tick(): void {
    // Installing a snapshot may take minutes on a healthy disk.
    if (this.#writes.length > 0 && this.#writes[0]?.snapshot === undefined) this.#writeTicks += 1;
    if (this.#writeTicks === this.#stallTicks)
      this.#options.logger.warn(() => "a write to the log hangs, so this member stays silent until it ends");
    this.#core.tick();
    this.#log.tick();
    this.#snapshots.compact();
    this.#proposals.prune(this.#pending);
    this.#proposals.retry();
    this.#reads.prune((ticket) => this.#pending.has(ticket));
    this.#announcement.proposeIfDue();
    this.versions.warnAboutV2Keys();
    if (this.#isLeader) this.#leaderTasks.tick(this.#now);
  }

  /** Starts an election now. */
  campaign(): void {
    this.#core.campaign();
  }

  /** Handles a peer's message. Drops messages that a correct member would not send. */
  step(m: Message): void {
    const { logger } = this.#options;
    if (this.cluster.isRemoved(m.from)) {
      logger.warn(() => `rejected Raft message from removed member ${hex(m.from)}`);
      return;
    }
    // No member proposes a joint change, and an etcd member could not apply it.
    if (m.type === MessageType.prop && m.entries.some(({ type }) => type === EntryType.confChangeV2)) {
      logger.error(() => `dropped a proposal from ${hex(m.from)}: it contains a ConfChangeV2`);
      return;
    }
    // A v2 entry would be withheld from newer members, so it might never be committed.
    if (m.type === MessageType.prop && !this.versions.canAcceptProposal(m.entries)) {
      logger.warn(
        () => `dropped a proposal from ${hex(m.from)}: etcd 3.6 and later cannot apply its v2 request`,
      );
      return;
    }
    // Validate a snapshot before it reaches the disk.
    const cluster = m.snapshot && parseSnapshotMembership(m.snapshot.data);
    if (cluster instanceof RefusedError) {
      logger.error(() => `dropped a snapshot from ${hex(m.from)}: ${cluster.message}`);
      return;
    }
    try {
      this.#core.step(m);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      logger.error(() => `dropped a message from ${hex(m.from)}: ${error.message}`);
    }
  }

  transferLeadership(to: NodeId): void {
    this.#core.transferLeader(to);
  }

  /**
   * Reports that a write with `mustSync` is durable. Writes must be reported in order.
   * @param v3 The state from the received database, if the write has a snapshot.
   */
  onWritten(write: DiskWrite, v3?: V3Machine): void {
    assert(this.#writes[0] === write, () => "a disk write completed out of order, or twice");
    this.#writeTicks = 0;
    let done = this.#writes.shift();
    while (done !== undefined) {
      this.#complete(done, v3);
      const [next] = this.#writes;
      done = next === undefined || next.mustSync ? undefined : this.#writes.shift();
    }
  }

  /** Completes a `gatherSnapshot` effect. */
  onSnapshotGathered(data: Uint8Array): void {
    this.#snapshots.onGathered(data);
  }

  /** Completes a `saveSnapshot` effect. */
  onSnapshotSaved(index: number): void {
    this.#snapshots.onSaved(index);
  }

  /** Reports that a message to `id` could not be sent. */
  reportUnreachable(id: NodeId): void {
    this.#core.reportUnreachable(id);
  }

  /** Completes a `sendSnapshot` effect. */
  reportSnapshot(id: NodeId, result: "finished" | "failed"): void {
    // The transfer may have failed because the snapshot's database view is missing. Retries would keep that snapshot on
    // offer, so withdraw it and build a new one.
    if (result === "failed") this.#log.withdraw();
    this.#core.reportSnapshot(id, result);
  }

  /** Completes a `fetchVersions` effect. A member that did not respond maps to undefined. */
  onVersionsFetched(versions: ReadonlyMap<NodeId, string | undefined>): void {
    if (this.#isLeader) this.#leaderTasks.updateClusterVersion(versions);
  }

  /** Processes pending Raft work and returns the new effects, in order. */
  takeEffects(): readonly Effect[] {
    this.#advance();
    return this.#effects.take();
  }

  get #isLeader(): boolean {
    return this.#core.raft.role === "leader";
  }

  get #electionMs(): number {
    return this.#options.electionTicks * this.#options.heartbeatMs;
  }

  get #stallTicks(): number {
    return STALL_ELECTIONS * this.#options.electionTicks;
  }

  #advance(): void {
    this.#announcement.revise();
    this.#proposals.flush(this.#core, this.#pending);
    this.#reads.flush(this.#core, this.#now.monotonicMs, this.#ids);
    while (this.#core.hasReady()) this.#handleReady(this.#core.ready());
    this.#applier.release();
    for (const ticket of this.#reads.takeReadable(this.applied)) {
      if (this.#pending.take(ticket) !== undefined) this.#effects.respond(ticket, READABLE);
    }
    this.#announcement.checkOutcome();
    if (this.#isLeader && this.#core.raft.hasCommittedInTerm()) {
      this.#leaderTasks.fetchVersionsIfDue(this.#now);
    }
    this.#snapshots.startIfDue();
    this.#snapshots.dropUnneededEntries();
  }

  #handleReady(ready: Ready): void {
    if (ready.softState !== undefined) this.#onLeadershipChanged(ready.softState);
    for (const state of ready.readStates) this.#reads.confirm(state);
    for (const m of ready.messages) {
      if (m.to === APPEND_THREAD) this.#write(m, ready.mustSync);
      else if (m.to === APPLY_THREAD) this.#apply(m);
      else this.#send(m);
    }
  }

  #onLeadershipChanged({ leader, role }: SoftState): void {
    this.#proposals.retry();
    if (role !== "leader") this.#leaderTasks.onSteppedDown();
    if (leader === this.#reportedLeader) return;
    this.#reportedLeader = leader;
    const isSelf = role === "leader";
    if (leader !== NONE) this.#rejectReads();
    if (isSelf) {
      this.#electedAt = this.#now.monotonicMs;
      this.#leaderTasks.onElected();
    }
    this.#effects.add({ type: "leader", leader, term: this.term, isSelf });
  }

  /** Fails the reads that waited for the previous leader. */
  #rejectReads(): void {
    for (const ticket of this.#reads.abandonRound()) {
      if (this.#pending.take(ticket) !== undefined) this.#effects.respond(ticket, LEADER_CHANGED);
    }
  }

  /**
   * Turns a storage message from the core into a `write` effect. A term of 0 means that the hard state is unchanged.
   */
  #write(m: Message, mustSync: boolean): void {
    const { term, vote, commit, entries, snapshot, responses } = m;
    const hardState = term === 0 ? undefined : { term, vote, commit };
    const write = { snapshot, entries, hardState, mustSync: mustSync || snapshot !== undefined, responses };
    if (write.mustSync || hardState !== undefined) this.#effects.add({ type: "write", write });
    if (write.mustSync || this.#writes.length > 0) this.#writes.push(write);
    else this.#complete(write, undefined);
  }

  #complete({ snapshot, entries, responses }: DiskWrite, v3: V3Machine | undefined): void {
    if (snapshot !== undefined) {
      assert(v3 !== undefined, () => `the snapshot of ${snapshot.index} was stored without its database`);
      this.#log.replaceWith(snapshot);
      this.#applier.install(snapshot, v3);
      this.#snapshots.onInstalled(snapshot.index);
      this.#announcement.onSnapshotInstalled();
    }
    this.#log.append(entries);
    this.#respond(responses);
  }

  #apply({ entries, responses }: Message): void {
    this.#applier.apply(entries, this.#now);
    this.#snapshots.onApplied(entries);
    this.#respond(responses);
    this.#proposals.retry();
  }

  #respond(responses: readonly Message[]): void {
    for (const m of responses) {
      if (m.to === this.#options.memberId) this.#core.step(m);
      else this.#send(m);
    }
  }

  #send(m: Message): void {
    if (this.cluster.isRemoved(m.to)) return;
    if (m.type === MessageType.snap && m.snapshot !== undefined)
      this.#effects.add({ type: "sendSnapshot", message: m, index: m.snapshot.index });
    else if (this.#writeTicks < this.#stallTicks && !this.#withholdIfFatal(m)) this.#effects.send(m);
  }

  /**
   * Returns true if the message must not be sent, because one of its entries would crash the peer. The log is then
   * compacted past that entry once it is applied, so that Raft sends the peer a snapshot instead.
   */
  #withholdIfFatal({ type, to, entries }: Message): boolean {
    if (type !== MessageType.app && type !== MessageType.prop) return false;
    const fatal = findLastFatalEntry(entries, this.versions.peers.get(to));
    if (fatal === undefined) return false;
    if (fatal.index > this.#reportedFatalIndex) {
      this.#reportedFatalIndex = fatal.index;
      this.#options.logger.warn(
        () =>
          `v2 entry ${fatal.index} would crash member ${hex(to)}, which gets a snapshot once the entry is committed`,
      );
    }
    if (type === MessageType.app && fatal.index <= this.applied) this.#log.compact(fatal.index);
    return true;
  }

  #buildTimeoutOutcome(startedAt: number): RequestOutcome {
    return buildTimeoutOutcome(startedAt, {
      memberId: this.#options.memberId,
      leader: this.leader,
      electedAt: this.#electedAt,
      electionMs: this.#electionMs,
      members: this.cluster.members,
      connections: this.#options.connections,
    });
  }
}

const READABLE: RequestOutcome = { type: "readable" };
/** The proposal timed out before a leader took it. etcd's v3 API, unlike v2, returns Go's error text. */
const NOT_PROPOSED: RequestOutcome = {
  type: "failed",
  reason: "timeout",
  message: "context deadline exceeded",
};
const LEADER_CHANGED: RequestOutcome = {
  type: "failed",
  reason: "leaderChanged",
  message: "etcdserver: leader changed",
};
