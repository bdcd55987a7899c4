/**
 * Simulates whole nodes from one seed. After a phase of faults, all members must converge within a bounded time, and
 * the clients' history must be linearizable.
 */

import { join } from "node:path";
import type { Member } from "#etcd-api/peers/member.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { must } from "#lib/assert.ts";
import { type Message, MessageType, type NodeId } from "#raft/message.ts";
import { checkHistory } from "#test/support/linearizability/history.ts";
import type { MemoryBackend } from "#test/support/memory-backend.ts";
import { describeMessage } from "#test/unit/raft/support/script-text.ts";
import { EventCounts } from "../event-counts.ts";
import { Faults, TICK } from "../faults.ts";
import { LATENCY_MAX, Network } from "../network.ts";
import { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import { Violation } from "../violation.ts";
import { NodeClients } from "./clients.ts";
import { NODE_STATES, type NodeState } from "./coverage.ts";
import type { NodeEnvironment } from "./environment.ts";
import { KeyspaceHashes } from "./keyspace-hashes.ts";
import { NODE_CRASH_POINTS, type NodeCrashPoint, SimNode } from "./node.ts";
import { drawNodeScenario, NODES_MAX, type NodeScenario } from "./scenario.ts";
import { Trees } from "./trees.ts";
import { V3Clients } from "./v3-clients.ts";

const EVENT = { lose: 31, arrive: 32, retire: 33 } as const;

/** The time limit for converging after the faults, in election timeouts. */
const REST_TIMEOUTS_MAX = 200;

export class NodeWorld implements NodeEnvironment {
  now = 0;
  readonly random: Random;
  readonly scenario: NodeScenario;
  readonly trace: Trace;
  readonly clusterId: bigint;
  readonly states = new EventCounts(NODE_STATES);
  readonly faults: Faults<NodeCrashPoint>;
  readonly nodes: SimNode[] = [];
  readonly #folder: string;
  readonly #network = new Network<Message>(NODES_MAX);
  readonly #clients: NodeClients;
  readonly #v3Clients: V3Clients;
  readonly #trees = new Trees();
  readonly #hashes = new KeyspaceHashes();
  readonly #leaders = new Map<number, NodeId>();
  /** The databases of snapshots, by index. */
  readonly #databases = new Map<number, MemoryBackend>();
  /** Proposed members that no node has added yet. */
  #expected: Member[] = [];
  #isFaulty = true;
  readonly hasOldMembers: boolean;

  /** @param folder A scratch folder. Its contents are deleted. */
  constructor(seed: number, keptLines: number, folder: string) {
    this.hasOldMembers = seed % 2 === 0;
    this.random = new Random(seed);
    this.scenario = drawNodeScenario(this.random);
    this.trace = new Trace(keptLines);
    this.#folder = folder;
    const urls = Array.from({ length: this.scenario.founders }, (_, at) => `http://founder${at + 1}:2380`);
    const { id, members } = foundCluster(
      new Map(urls.map((url, at) => [`founder${at + 1}`, [url]])),
      "simulated",
    );
    this.clusterId = id;
    this.#clients = new NodeClients(this, {
      nodes: this.nodes,
      expect: (member) => this.#expected.push(member),
    });
    this.#v3Clients = new V3Clients(this, this.nodes);
    for (const member of members) this.nodes.push(new SimNode(member, id, this));
    for (const node of this.nodes) node.begin(members, members);
    this.faults = new Faults(this, this.nodes, this.#network, NODE_CRASH_POINTS);
  }

  /**
   * Runs the phase with faults.
   * @throws Violation, or InvariantError from the core itself.
   */
  runWithFaults(): void {
    const end = this.scenario.ticks * TICK;
    while (this.now < end) {
      this.#advance();
      if (this.now % TICK > 0) continue;
      this.faults.tick();
      this.#clients.tick();
      this.#v3Clients.tick();
    }
  }

  /**
   * Runs without faults until all members converge, then checks the history. Returns the number of ticks that this
   * took.
   */
  settle(): number {
    this.#isFaulty = false;
    for (const node of this.nodes) if (node.isRemoved) node.plannedCrash = undefined;
    this.faults.end();
    const start = this.now;
    const end = start + REST_TIMEOUTS_MAX * this.scenario.electionTicks * TICK;
    let asked: number | undefined;
    while (this.now < end) {
      this.#advance();
      if (this.now % TICK > 0) continue;
      this.#shutDownRemoved();
      if (!this.#isAtRest()) continue;
      if (asked === undefined) {
        asked = this.now;
        for (const node of this.#listActiveNodes()) {
          this.#clients.readAll(node);
          this.#v3Clients.readAll(node);
        }
        continue;
      }
      this.#verify();
      return (this.now - start) / TICK;
    }
    const state = this.nodes.map(({ name, isUp, isRemoved, replica, unanswered }) =>
      isRemoved
        ? `${name} retired`
        : `${name} ${isUp ? "up" : "down"} term ${replica.term} applied ${replica.applied} of ${replica.committed} leader ${replica.leader}, ${unanswered} unanswered`,
    );
    throw new Violation(
      "liveness",
      `not at rest ${(end - start) / TICK} ticks after the faults: ${state.join("; ")}`,
    );
  }

  storeDatabase(index: number, database: MemoryBackend): void {
    this.#databases.set(index, database);
  }

  getDatabase(index: number): MemoryBackend {
    return must(this.#databases.get(index), () => `nobody has made a database for the snapshot of ${index}`);
  }

  getFolder(id: NodeId): string {
    return join(this.#folder, String(id));
  }

  send(m: Message): void {
    if (this.#isFaulty && this.faults.shouldInject("dropped")) {
      this.#dropMessage(m);
      return;
    }
    const { random, scenario, now } = this;
    const delay =
      this.#isFaulty && this.faults.shouldInject("delayed")
        ? random.between(1, LATENCY_MAX - scenario.travel)
        : 0;
    if (!this.#network.send(m, now + delay + random.between(1, scenario.travel))) this.#dropMessage(m);
    // The real transport never duplicates snapshots or proposals. etcd relies on this: a duplicated proposal would be
    // applied twice.
    const isOnce = m.snapshot !== undefined || m.type === MessageType.prop;
    if (!isOnce && this.#isFaulty && this.faults.shouldInject("duplicated"))
      this.#network.send(m, now + random.between(1, LATENCY_MAX));
  }

  isConnected(a: NodeId, b: NodeId): boolean {
    const from = this.#getNodeNumber(a);
    const to = this.#getNodeNumber(b);
    return (
      this.#findNode(b)?.isUp === true && !this.#network.isCut(from, to) && !this.#network.isCut(to, from)
    );
  }

  afterTurn(node: SimNode): void {
    this.#trees.observe(node.id, node.replica, false);
    this.#hashes.observe(node.name, node.replica.v3);
    this.#v3Clients.afterTurn(node);
    this.#startExpected(node);
  }

  onOpened(node: SimNode, machine: V3Machine): void {
    const isCompared = this.#hashes.observe(`${node.name}, after opening its database,`, machine);
    this.countState("hashes compared after a restart", isCompared && machine.kv.revision > 1 ? 1 : 0);
  }

  onElected(node: SimNode, term: number): void {
    this.countState("leaders");
    const known = this.#leaders.get(term) ?? node.id;
    if (known !== node.id) throw new Violation("one-leader-per-term", `term ${term} has two leaders`);
    this.#leaders.set(term, node.id);
  }

  countState(state: NodeState, count = 1): void {
    this.states.add(state, count);
  }

  /** Counts of lost sectors, and of sectors that survived after a lost one. */
  get torn(): { readonly lost: number; readonly reordered: number } {
    const { nodes } = this;
    return {
      lost: nodes.reduce((sum, { disk }) => sum + disk.lostSectors, 0),
      reordered: nodes.reduce((sum, { disk }) => sum + disk.keptSectors, 0),
    };
  }

  #advance(): void {
    this.now++;
    for (const m of this.#network.takeArrivals(this.now)) this.#deliver(m);
    for (const node of this.nodes) node.run();
  }

  #deliver(m: Message): void {
    const { now, trace } = this;
    const from = this.#findNode(m.from);
    const to = this.#findNode(m.to);
    if (
      to === undefined ||
      !to.isUp ||
      this.#network.isCut(this.#getNodeNumber(m.from), this.#getNodeNumber(m.to))
    ) {
      this.#dropMessage(m);
      return;
    }
    if (now < to.frozenUntil) {
      if (!this.#network.send(m, now + this.random.between(1, TICK))) this.#dropMessage(m);
      return;
    }
    if (to.hasRemoved(m.from)) {
      from?.onRejectedAsRemoved();
      this.#dropMessage(m);
      return;
    }
    trace.event(now, EVENT.arrive, m.type, m.index, () => `  ${summarize(m)}`);
    to.receive(m);
    if (m.snapshot !== undefined) from?.reportSendResult(m.to, "snapshot finished");
  }

  #dropMessage(m: Message): void {
    this.trace.event(this.now, EVENT.lose, m.type, m.index, () => `  lost: ${summarize(m)}`);
    const from = this.#findNode(m.from);
    if (m.snapshot !== undefined) from?.reportSendResult(m.to, "snapshot failed");
    if (this.random.below(2) === 0) from?.reportSendResult(m.to, "unreachable");
  }

  /** Starts a proposed member once this node has added it. */
  #startExpected({ replica }: SimNode): void {
    for (const member of this.#expected) {
      if (replica.cluster.member(member.id) === undefined || this.nodes.length >= NODES_MAX) continue;
      this.#expected = this.#expected.filter((other) => other !== member);
      const node = new SimNode(member, this.clusterId, this);
      this.nodes.push(node);
      node.begin([], replica.cluster.members);
      // Peers respond to the new member even before their logs list it.
      return;
    }
  }

  #shutDownRemoved(): void {
    const leader = this.nodes.find(({ isLeading }) => isLeading);
    if (leader === undefined) return;
    for (const node of this.nodes) {
      if (node.isRemoved || !leader.replica.cluster.isRemoved(node.id)) continue;
      this.trace.event(this.now, EVENT.retire, 0, 0, () => `${node.name} is switched off`);
      node.shutDown();
    }
  }

  #listActiveNodes(): readonly SimNode[] {
    return this.nodes.filter(({ isRemoved }) => !isRemoved);
  }

  #isAtRest(): boolean {
    const group = this.#listActiveNodes();
    const [first] = group;
    return group.every((node) => {
      const { isUp, replica, unanswered, member } = node;
      return (
        isUp &&
        this.#v3Clients.isAtRest(node) &&
        unanswered === 0 &&
        replica.applied === first?.replica.applied &&
        replica.applied === replica.committed &&
        replica.leader !== 0n &&
        replica.leader === first.replica.leader &&
        replica.cluster.member(member.id)?.name === member.name
      );
    });
  }

  #verify(): void {
    for (const { id, replica } of this.#listActiveNodes()) this.#trees.observe(id, replica, true);
    this.countState("trees compared", this.#trees.compared);
    const verdict = checkHistory(this.#clients.history);
    if (verdict.type !== "linearizable") throw new Violation("linearizability", verdict.text);
    this.#v3Clients.verify(this.#listActiveNodes());
    for (const { replica } of this.#listActiveNodes()) {
      const { expireCount } = JSON.parse(replica.store.renderStats()) as { expireCount: number };
      this.countState("keys that expired", expireCount);
    }
  }

  #findNode(id: NodeId): SimNode | undefined {
    return this.nodes.find((node) => node.id === id);
  }

  #getNodeNumber(id: NodeId): number {
    return this.nodes.findIndex((node) => node.id === id) + 1;
  }
}

/** Describes a message without its entries' data. */
function summarize(m: Message): string {
  const last = m.entries.at(-1)?.index;
  const entries = last === undefined ? "" : ` and ${m.entries.length} entries up to ${last}`;
  return `${describeMessage({ ...m, entries: [] })}${entries}`;
}
