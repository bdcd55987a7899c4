/**
 * One member of the cluster as a value that reacts: the Raft core, the v2 tree, the membership, the state machines of
 * the v3 API and the log in memory, behind inputs that return at once and effects that are taken in order. Pure and deterministic: the same inputs lead
 * to the same effects, so that a simulation can run whole nodes.
 *
 * To drive it: give inputs, as many as there are; take the effects and do them in order; report what has come of
 * them as further inputs. `setTime` comes before the inputs of a turn.
 *
 * Invariant: what is applied is stored here, and the hard state that commits it was ordered to be. So a snapshot is
 * never ahead of the stored commit index, as long as its mark goes into the log after the orders before it.
 */

import { assert } from "../../lib/assert.ts";
import { RefusedError } from "../../lib/errors.ts";
import type { Cluster } from "../membership/cluster.ts";
import { hex } from "../raft/describe.ts";
import {
  APPEND_THREAD,
  APPLY_THREAD,
  EntryType,
  type Message,
  MessageType,
  NONE,
  type NodeId,
} from "../raft/message.ts";
import { RawNode } from "../raft/raw-node.ts";
import type { Ready, SoftState } from "../raft/ready.ts";
import type { Status } from "../raft/status.ts";
import type { V2Store } from "../state/v2store/store.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import { Publication } from "./announce-self.ts";
import { Applier } from "./applier.ts";
import { Outbox } from "./effect-queue.ts";
import type { DiskOrder, Effect, Outcome } from "./effects.ts";
import { Chores } from "./leader-tasks.ts";
import { LeaseChores } from "./lease-expiry.ts";
import { LinearizableReads } from "./linearizable-reads.ts";
import type { Downgrade } from "./member-buckets.ts";
import { PendingRequests } from "./pending-requests.ts";
import { Proposals } from "./proposal-queue.ts";
import { ReplicaLog } from "./replica-log.ts";
import type { Now, ReplicaOptions, ReplicaSettings } from "./replica-options.ts";
import { Machine, objectionTo } from "./replicated-state.ts";
import { RequestIds } from "./request-ids.ts";
import { Requests, requestTimeoutMs } from "./requests.ts";
import { SnapshotKeeper } from "./snapshot-keeper.ts";
import { timedOut } from "./timeout-reason.ts";

/** As etcd sets them (`server/etcdserver/raft.go`). */
const MESSAGE_BYTES_MAX = 2 ** 20;
const INFLIGHT_MESSAGES_MAX = 512;
/**
 * Bounds where etcd has none: what a member lacks of the log, proposals, or committed entries wait until those before them
 * are through.
 */
const INFLIGHT_BYTES_MAX = 2 ** 24;
const UNCOMMITTED_BYTES_MAX = 2 ** 28;
const APPLYING_BYTES_MAX = 2 ** 26;

export class Replica {
  /** The entry point for proposals and linearizable reads. */
  readonly requests: Requests;
  readonly #options: ReplicaSettings;
  readonly #core: RawNode;
  readonly #log: ReplicaLog;
  readonly #machine: Machine;
  readonly #applier: Applier;
  readonly #snapshots: SnapshotKeeper;
  readonly #ids: RequestIds;
  readonly #pending = new PendingRequests();
  readonly #proposals = new Proposals();
  readonly #reads = new LinearizableReads();
  readonly #publication: Publication;
  readonly #chores: Chores;
  readonly #leases: LeaseChores;
  #now: Now;

  readonly #outbox = new Outbox();
  /** Orders that are not done, oldest first. One that need not be durable is here only behind one that must. */
  #owed: DiskOrder[] = [];
  /** Monotonic milliseconds, of the last time that this member became the leader. */
  #electedAt: number | undefined = undefined;
  #leaderTold: NodeId = NONE;

  /** @throws InvariantError, RefusedError where what was stored contradicts itself. */
  constructor({ stored, v3, initialMembers, now, ...options }: ReplicaOptions) {
    const { memberId } = options;
    this.#options = options;
    this.#now = now;
    this.#ids = new RequestIds(memberId, Number(now.wall / 1_000_000n));
    this.#machine = new Machine(options.clusterId, initialMembers, v3, stored.snapshot);
    this.#log = new ReplicaLog(stored);
    this.#snapshots = new SnapshotKeeper(
      options,
      this.#machine,
      this.#log,
      this.#outbox,
      stored.snapshot?.index ?? 0,
    );
    this.#core = new RawNode({
      id: memberId,
      electionTicks: options.electionTicks,
      heartbeatTicks: 1,
      storage: this.#log,
      applied: this.#machine.applied,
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
      outbox: this.#outbox,
      requestBytesMax: options.requestBytesMax,
      timeoutMs: requestTimeoutMs(this.#electionMs),
      applyGap: () => this.committed - this.applied,
    });
    this.requests.now = now.monotonicMs;
    this.#applier = new Applier(
      options,
      stored.entries.at(-1) ?? { index: 0, term: 0 },
      this.#machine,
      this.#core,
      this.#pending,
      this.#ids,
      this.#outbox,
      (kind, request) => this.requests.proposeV3(kind, request),
      (at) => this.#leases.began(at.monotonicMs),
    );
    this.#publication = new Publication(options, this.#machine, this.#pending, this.#outbox, (request) =>
      this.requests.proposeV2(request),
    );
    this.#chores = new Chores(options, this.#machine);
    this.#leases = new LeaseChores(this.#machine, this.#electionMs, {
      propose: (kind, request, caller) =>
        this.#proposeUnasked(this.requests.unaskedV3(kind, request, caller)),
    });
    this.#applier.begin();
    this.#publication.tell();
  }

  /** The applied tree. */
  get store(): V2Store {
    return this.#machine.store;
  }

  /** The applied membership. */
  get cluster(): Cluster {
    return this.#machine.cluster;
  }

  /** The applied state of the v3 API. A snapshot of the leader puts another one in its place. */
  get v3(): V3Machine {
    return this.#machine.v3;
  }

  /** What is set for a downgrade of the whole cluster. */
  get downgrade(): Downgrade {
    return this.#machine.downgrade;
  }

  /** Index of the last entry applied to the tree. */
  get applied(): number {
    return this.#machine.applied;
  }

  get committed(): number {
    return this.#core.raft.log.committed;
  }

  get term(): number {
    return this.#core.raft.term;
  }

  /** 0: none is known. */
  get leader(): NodeId {
    return this.#core.raft.leader;
  }

  /** Who leadership is being handed over to; 0 for nobody. */
  get transferee(): NodeId {
    return this.#core.raft.transferee;
  }

  /** A copy, for operators; the above are for the hot path. */
  status(): Status {
    return this.#core.status();
  }

  /** The time of all inputs until the next call; requests whose time is up are answered. */
  setTime(now: Now): void {
    this.#now = now;
    this.requests.now = now.monotonicMs;
    for (const { ticket, startedAt, v3 } of this.#pending.takeExpired(now.monotonicMs)) {
      if (this.#publication.expired(ticket)) continue;
      if (v3 !== undefined && this.#proposals.isWaiting(ticket)) this.#outbox.answer(ticket, NOT_PROPOSED);
      else this.#outbox.answer(ticket, this.#timedOut(startedAt));
    }
  }

  /** One heartbeat interval has passed. */
  tick(): void {
    this.#core.tick();
    this.#log.tick();
    this.#snapshots.compact();
    this.#proposals.prune(this.#pending);
    this.#proposals.retry();
    this.#reads.prune((ticket) => this.#pending.has(ticket));
    this.#publication.tell();
    if (this.#isLeader) this.#lead();
  }

  /** Starts an election now: for a member that nobody can stand in the way of. */
  campaign(): void {
    this.#core.campaign();
  }

  /** A message of another member. One that no member that follows the rules would send is dropped. */
  step(m: Message): void {
    const { logger } = this.#options;
    if (this.cluster.isRemoved(m.from)) {
      logger.warn(() => `rejected Raft message from removed member ${hex(m.from)}`);
      return;
    }
    // No member proposes a joint change, and etcd's could not apply one.
    if (m.type === MessageType.prop && m.entries.some(({ type }) => type === EntryType.confChangeV2)) {
      logger.error(() => `dropped a proposal of ${hex(m.from)}: it holds a ConfChangeV2`);
      return;
    }
    // Else it would be on disk before anybody looks at it.
    const objection = m.snapshot === undefined ? undefined : objectionTo(m.snapshot.data);
    if (objection !== undefined) {
      logger.error(() => `dropped a snapshot of ${hex(m.from)}: ${objection}`);
      return;
    }
    try {
      this.#core.step(m);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      logger.error(() => `dropped a message of ${hex(m.from)}: ${error.message}`);
    }
  }

  /** Hands leadership over; nothing happens where another leads. */
  transferLeadership(to: NodeId): void {
    this.#core.transferLeader(to);
  }

  /**
   * An order with `mustSync` is done, in the order in which they were given.
   * @param v3 Of an order with a snapshot: with the database that came with it.
   */
  written(order: DiskOrder, v3?: V3Machine): void {
    assert(this.#owed[0] === order, () => "a disk order was reported done out of its turn, or twice");
    let done = this.#owed.shift();
    while (done !== undefined) {
      this.#complete(done, v3);
      const [next] = this.#owed;
      done = next === undefined || next.mustSync ? undefined : this.#owed.shift();
    }
  }

  /** The pieces of `gatherSnapshot` in one. */
  snapshotGathered(data: Uint8Array): void {
    this.#snapshots.gathered(data);
  }

  /** The snapshot asked for by `saveSnapshot` is durable, with its mark. */
  snapshotSaved(index: number): void {
    this.#snapshots.saved(index);
  }

  /** A message to this member could not be sent. */
  reportUnreachable(id: NodeId): void {
    this.#core.reportUnreachable(id);
  }

  /** What became of a snapshot sent to this member. */
  reportSnapshot(id: NodeId, result: "finished" | "failed"): void {
    // Its database may be what was missing, and would be kept for as long as it is tried: the next one is of then.
    if (result === "failed") this.#log.withdraw();
    this.#core.reportSnapshot(id, result);
  }

  /** What the members said to `fetchVersions`; undefined for one that did not answer. */
  versionsSeen(versions: ReadonlyMap<NodeId, string | undefined>): void {
    const request = this.#isLeader ? this.#chores.version(versions) : undefined;
    if (request !== undefined) this.#proposeUnasked(this.requests.unasked(request));
  }

  /** What is to be done, in order. Each is given once. */
  takeEffects(): readonly Effect[] {
    this.#crank();
    return this.#outbox.take();
  }

  get #isLeader(): boolean {
    return this.#core.raft.role === "leader";
  }

  get #electionMs(): number {
    return this.#options.electionTicks * this.#options.heartbeatMs;
  }

  #crank(): void {
    this.#proposals.flush(this.#core, this.#pending);
    this.#reads.ask(this.#core, this.#now.monotonicMs, this.#ids);
    while (this.#core.hasReady()) this.#take(this.#core.ready());
    this.#applier.release();
    for (const ticket of this.#reads.takeReadable(this.applied)) {
      if (this.#pending.take(ticket) !== undefined) this.#outbox.answer(ticket, READABLE);
    }
    this.#publication.look();
    if (this.#isLeader && this.#core.raft.hasCommittedInTerm()) {
      this.#chores.fetchVersions(this.#now, this.#outbox);
    }
    this.#snapshots.begin();
  }

  #take(ready: Ready): void {
    if (ready.softState !== undefined) this.#leadershipChanged(ready.softState);
    for (const state of ready.readStates) this.#reads.confirm(state);
    for (const m of ready.messages) {
      if (m.to === APPEND_THREAD) this.#order(m, ready.mustSync);
      else if (m.to === APPLY_THREAD) this.#apply(m);
      else this.#send(m);
    }
  }

  #leadershipChanged({ leader, role }: SoftState): void {
    this.#proposals.retry();
    if (role !== "leader") this.#leases.ended();
    if (leader === this.#leaderTold) return;
    this.#leaderTold = leader;
    const isSelf = role === "leader";
    if (leader !== NONE) this.#refuseReads();
    if (isSelf) {
      this.#electedAt = this.#now.monotonicMs;
      this.#chores.began();
    }
    this.#outbox.add({ type: "leader", leader, term: this.term, isSelf });
  }

  /** Those that the leader before was to confirm. */
  #refuseReads(): void {
    for (const ticket of this.#reads.leaderChanged()) {
      if (this.#pending.take(ticket) !== undefined) this.#outbox.answer(ticket, LEADER_CHANGED);
    }
  }

  /** @param m Its term is 0 where it has no hard state. */
  #order(m: Message, mustSync: boolean): void {
    const { term, vote, commit, entries, snapshot, responses } = m;
    const hardState = term === 0 ? undefined : { term, vote, commit };
    const order = { snapshot, entries, hardState, mustSync: mustSync || snapshot !== undefined, responses };
    if (order.mustSync || hardState !== undefined) this.#outbox.add({ type: "write", order });
    if (order.mustSync || this.#owed.length > 0) this.#owed.push(order);
    else this.#complete(order, undefined);
  }

  #complete({ snapshot, entries, responses }: DiskOrder, v3: V3Machine | undefined): void {
    if (snapshot !== undefined) {
      assert(v3 !== undefined, () => `the snapshot of ${snapshot.index} was stored without its database`);
      this.#log.replaceBy(snapshot);
      this.#applier.install(snapshot, v3);
      this.#snapshots.installed(snapshot.index);
      this.#publication.installed();
    }
    this.#log.append(entries);
    this.#respond(responses);
  }

  #apply({ entries, responses }: Message): void {
    this.#applier.apply(entries, this.#now);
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
    if (m.type === MessageType.snap) this.#outbox.add({ type: "sendSnapshot", message: m });
    else this.#outbox.send(m);
  }

  #timedOut(startedAt: number): Outcome {
    return timedOut(startedAt, {
      memberId: this.#options.memberId,
      leader: this.leader,
      electedAt: this.#electedAt,
      electionMs: this.#electionMs,
      members: this.cluster.members,
      connections: this.#options.connections,
    });
  }

  /** What a leader does as time passes. */
  #lead(): void {
    const request = this.#chores.expiration(this.#now);
    if (request !== undefined) this.#proposeUnasked(this.requests.unasked(request));
    this.#leases.look(this.#now.monotonicMs);
  }

  /** Into the own log, at once, or nowhere. */
  #proposeUnasked(data: Uint8Array): void {
    this.#core.propose([data]);
  }
}

const READABLE: Outcome = { type: "readable" };
/** There was no leader to send it to: etcd's v3 API passes on what Go says, its v2 API does not. */
const NOT_PROPOSED: Outcome = { type: "failed", reason: "timeout", message: "context deadline exceeded" };
const LEADER_CHANGED: Outcome = {
  type: "failed",
  reason: "leaderChanged",
  message: "etcdserver: leader changed",
};
