/**
 * Simulates a Raft group from one seed. Safety is checked at every step of a phase of faults. Then the faults end, and
 * the group must converge within a bounded time.
 */

import { LEAVE_JOINT } from "#raft/conf.ts";
import { type Message, MessageType } from "#raft/message.ts";
import { describeMessage } from "#test/unit/raft/support/script-text.ts";
import { Faults, TICK } from "../faults.ts";
import { LATENCY_MAX, Network } from "../network.ts";
import { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { Clients } from "./clients.ts";
import { isIn, isMajority, type Membership } from "./config-model.ts";
import { FIRST_INDEX, History } from "./history.ts";
import { CRASH_POINTS, type CrashPoint, type Environment, Member } from "./member.ts";
import { Observer } from "./observer.ts";
import { drawScenario, type Scenario } from "./scenario.ts";

const EVENT = { send: 301, lose: 302, arrive: 303, retire: 304 } as const;

/** The time limit for converging after the faults, in election timeouts. */
const REST_TIMEOUTS_MAX = 100;

export class World implements Environment {
  now = 0;
  readonly random: Random;
  readonly scenario: Scenario;
  readonly trace: Trace;
  readonly observer: Observer;
  readonly members: readonly Member[];
  readonly faults: Faults<CrashPoint>;
  readonly history: History;
  readonly #network: Network<Message>;
  readonly #clients: Clients;
  /** Set if the group cannot converge, and etcd could not either. See `nobodyCanWin` and `learnerIsAhead`. */
  isStranded = false;
  #isFaulty = true;
  #faultsEnd = 0;

  /** @param keptLines How many of the last events to keep as text. */
  constructor(seed: number, keptLines: number) {
    this.random = new Random(seed);
    this.scenario = drawScenario(this.random);
    this.trace = new Trace(keptLines);
    const { members, voters } = this.scenario;
    const ids = Array.from({ length: members }, (_, at) => BigInt(at + 1));
    const membership: Membership = {
      incoming: new Set(ids.slice(0, voters)),
      outgoing: new Set(),
      learners: new Set(),
      demoted: new Set(),
      autoLeave: false,
    };
    this.history = new History(membership);
    const group: Member[] = [];
    this.observer = new Observer({ members: group, history: this.history }, this.scenario.leaseReads);
    for (const id of ids) group.push(new Member(id, this));
    this.members = group;
    for (const member of group.slice(0, voters)) member.found(FIRST_INDEX, membership);
    this.#network = new Network(members);
    this.#clients = new Clients(this, group);
    this.faults = new Faults(this, group, this.#network, CRASH_POINTS);
  }

  /**
   * Runs the phase with faults.
   * @throws Violation, or InvariantError from the core itself.
   */
  runWithFaults(): void {
    const end = this.scenario.ticks * TICK;
    while (this.now < end) {
      this.#advance();
      if (this.now % TICK === 0) {
        this.faults.tick();
        this.#clients.tick();
      }
    }
  }

  /**
   * Runs without faults until the group has elected a leader, accepted a proposal and served a read, and all members
   * agree.
   * @returns The number of ticks that this took.
   * @throws Violation if it takes too long.
   */
  settle(): number {
    this.#isFaulty = false;
    this.faults.end();
    const start = this.now;
    this.#faultsEnd = start;
    const end = start + REST_TIMEOUTS_MAX * this.scenario.electionTicks * TICK;
    let wanted: number | undefined;
    while (this.now < end) {
      this.#advance();
      if (this.now % TICK > 0) continue;
      this.#operate();
      if (wanted === undefined || this.now % (4 * this.scenario.electionTicks * TICK) === 0)
        wanted = this.#probe() ?? wanted;
      const group = wanted === undefined ? undefined : this.#findConvergedGroup(wanted);
      if (group !== undefined) {
        this.observer.onSettled(group);
        return (this.now - start) / TICK;
      }
    }
    this.isStranded = this.#nobodyCanWin() || this.#learnerIsAhead();
    if (this.isStranded) return 0;
    const state = this.members.map(
      ({ id, isUp, machine, raft }) =>
        `${id} ${isUp ? raft.role : "down"} term ${raft.term} applied ${machine.applied} of ${raft.log.lastIndex()}`,
    );
    throw new Violation(
      "liveness",
      `the group is not at rest ${(end - start) / TICK} ticks after the end of all faults: ${state.join("; ")}`,
    );
  }

  send(m: Message): void {
    const { random, scenario, now, faults } = this;
    this.observer.onSend(m);
    if (this.#isFaulty && faults.shouldInject("dropped")) {
      this.#dropMessage(m);
      return;
    }
    const delay =
      this.#isFaulty && faults.shouldInject("delayed") ? random.between(1, LATENCY_MAX - scenario.travel) : 0;
    const due = now + delay + random.between(1, scenario.travel);
    if (!this.#network.send(m, due)) this.#dropMessage(m);
    if (this.#isFaulty && faults.shouldInject("duplicated"))
      this.#network.send(m, now + random.between(1, LATENCY_MAX));
  }

  #advance(): void {
    this.now++;
    for (const m of this.#network.takeArrivals(this.now)) this.#deliver(m);
    for (const member of this.members) member.run();
  }

  #deliver(m: Message): void {
    const { now, trace } = this;
    const to = this.members[Number(m.to) - 1];
    if (to === undefined || !to.isUp || this.#network.isCut(Number(m.from), Number(m.to))) {
      this.#dropMessage(m);
      return;
    }
    if (now < to.frozenUntil) {
      // The message waits in the buffers of a paused process.
      if (!this.#network.send(m, now + this.random.between(1, TICK))) this.#dropMessage(m);
      return;
    }
    trace.event(now, EVENT.arrive * 8 + Number(m.to), m.type, m.index, () => `  ${describeMessage(m)}`);
    to.receive(m);
    if (m.type === MessageType.snap) this.members[Number(m.from) - 1]?.reportSnapshot(m.to, "finished");
  }

  #dropMessage(m: Message): void {
    const { now, trace } = this;
    trace.event(now, EVENT.lose * 8 + Number(m.to), m.type, m.index, () => `  lost: ${describeMessage(m)}`);
    if (m.type === MessageType.snap) this.members[Number(m.from) - 1]?.reportSnapshot(m.to, "failed");
  }

  /** Sends the leader a proposal and a read. @returns The index that all members must apply. */
  #probe(): number | undefined {
    const leader = this.#findLeader();
    if (leader === undefined || !leader.raft.hasCommittedInTerm()) return undefined;
    const proposal = this.#clients.propose(leader);
    this.observer.observe(leader);
    if (proposal === undefined) return undefined;
    return leader.raft.log.lastIndex();
  }

  #findLeader(): Member | undefined {
    const leading = this.members.filter(({ isUp, raft }) => isUp && raft.role === "leader");
    return leading.toSorted((a, b) => b.raft.term - a.raft.term)[0];
  }

  /** Acts as the operator after the faults: leaves a joint configuration and shuts down removed members. */
  #operate(): void {
    const { history } = this;
    const membership = history.membershipAt(history.lastChange);
    if (membership === undefined) return;
    const leader = this.#findLeader();
    if (membership.outgoing.size > 0 && !membership.autoLeave && leader !== undefined) {
      this.#clients.change(leader, LEAVE_JOINT);
      this.observer.observe(leader);
    }
    // A member rejects a snapshot that does not list it, so take a fresh one, as etcd does.
    if (leader !== undefined && leader.disk.view.snapshot().index < history.lastChange) leader.compact(0);
    const knows = ({ id, machine }: Member): boolean =>
      !isIn(membership, id) || machine.applied >= history.lastChange;
    // Old messages may still deliver another change.
    const isSteady =
      this.now > this.#faultsEnd + 2 * LATENCY_MAX &&
      leader?.raft.hasCommittedInTerm() === true &&
      // A removed leader accepts no proposals and may never commit its own. etcd also shuts it down.
      (leader.machine.applied === leader.raft.log.lastIndex() || !isIn(leader.machine.membership, leader.id));
    if (!isSteady || !this.members.every(knows)) return;
    for (const member of this.members) {
      if (isIn(membership, member.id) || member.isRemoved) continue;
      this.trace.event(this.now, EVENT.retire, Number(member.id), 0, () => `${member.id} is switched off`);
      member.isRemoved = true;
      if (member.isUp) member.crash(false, 0);
    }
  }

  /**
   * Whether no voter can win an election, because it needs the vote of a member that has a longer log but considers
   * itself removed. This happens when the leader of two commits its own removal, with more entries in its log, and
   * fails before its peer learns of the commit. As in etcd, a configuration takes effect when applied. In the thesis
   * (4.2.2) it takes effect when appended, so the peer would know that it is alone.
   */
  #nobodyCanWin(): boolean {
    const isVoter = ({ id, machine }: Member): boolean =>
      machine.membership.incoming.has(id) || machine.membership.outgoing.has(id);
    const voters = this.members.filter((member) => member.isUp && isVoter(member));
    const wouldVote = (id: bigint, candidate: Member): boolean => {
      const voter = this.members[Number(id) - 1];
      const { log } = candidate.raft;
      return voter?.isUp === true && voter.raft.log.isUpToDate(log.lastTerm(), log.lastIndex());
    };
    const canWin = (member: Member): boolean =>
      isMajority(member.machine.membership, (id) => wouldVote(id, member));
    const needsRemovedVoter = ({ machine }: Member): boolean =>
      this.members.some(
        (member) =>
          (machine.membership.incoming.has(member.id) || machine.membership.outgoing.has(member.id)) &&
          member.isUp &&
          !isVoter(member),
      );
    return voters.length > 0 && !voters.some(canWin) && voters.some(needsRemovedVoter);
  }

  /**
   * Whether a learner has a higher term than its leader while check-quorum and pre-vote are off. As in etcd, the
   * learner then ignores the leader and never starts an election. Removed members cause this by campaigning until shut
   * down.
   */
  #learnerIsAhead(): boolean {
    const { preVote, checkQuorum } = this.scenario;
    const leader = this.#findLeader();
    if (preVote || checkQuorum || leader === undefined) return false;
    const { learners } = leader.machine.membership;
    return this.members.some(
      ({ id, isUp, raft }) => isUp && learners.has(id) && raft.term > leader.raft.term,
    );
  }

  /**
   * Returns the members of the configuration if they all have the same state and have applied the entry at index
   * `wanted`. Otherwise returns undefined.
   */
  #findConvergedGroup(wanted: number): readonly Member[] | undefined {
    const leader = this.#findLeader();
    if (leader === undefined || leader.machine.membership.outgoing.size > 0) return undefined;
    const { log } = leader.raft;
    if (log.committed < wanted || log.committed !== log.lastIndex()) return undefined;
    const { membership } = leader.machine;
    const group = this.members.filter(({ id }) => isIn(membership, id));
    const agrees = ({ machine, raft }: Member): boolean =>
      machine.applied === log.committed &&
      raft.leader === leader.id &&
      machine.state === leader.machine.state;
    return group.every(agrees) ? group : undefined;
  }
}
