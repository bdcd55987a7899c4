/**
 * Replicas in one process. The test controls message delivery, write completion and time, and can inspect all effects.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { EMPTY_REQUEST, type Request } from "#etcd-api/proto/request.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { must } from "#lib/assert.ts";
import type { DiskWrite, Effect, RequestOutcome, TicketOutcome } from "#node/replica/effects.ts";
import { Replica } from "#node/replica/replica.ts";
import type { ReplicaOptions, StoredState } from "#node/replica/replica-options.ts";
import { EMPTY_HARD_STATE, type Entry, type Message, type Snapshot } from "#raft/message.ts";
import type { MemoryBackend } from "#test/support/memory-backend.ts";
import { copyBackend, openV3 } from "#test/support/v3-state.ts";
import { SILENT } from "#test/unit/raft/support/silent-logger.ts";

/** The length of a tick, in milliseconds. */
const TICK_MS = 100;
const ELECTION_TICKS = 10;

export const NO_REQUEST: Omit<Request, "id"> = { ...EMPTY_REQUEST, method: "PUT", path: "" };

export function put(path: string, val: string): Omit<Request, "id"> {
  return { ...NO_REQUEST, path, val };
}

export const EMPTY: StoredState = {
  snapshot: undefined,
  hardState: EMPTY_HARD_STATE,
  entries: [],
};

/** Returns the stored state of a founding member. */
function createFoundingState(members: readonly Member[]): StoredState {
  const entries = buildFoundingEntries(members);
  return { ...EMPTY, entries, hardState: { term: 1, vote: 0n, commit: entries.length } };
}

/** One member, with its disk. */
export class Node {
  readonly id: bigint;
  readonly options: ReplicaOptions;
  replica: Replica;
  /** The effects in the order in which they were emitted, except for those that carry messages or request outcomes. */
  readonly effects: Effect[] = [];
  readonly outcomes: Map<number, RequestOutcome> = new Map();
  /** The writes that are not durable yet. */
  readonly writing: DiskWrite[] = [];
  /** The state on disk. */
  snapshot: Snapshot | undefined;
  hardState = EMPTY_HARD_STATE;
  entries: Entry[] = [];
  /** The committed part of the v3 database. */
  database: MemoryBackend;
  /**
   * The databases of snapshots, by index. All members share this map, because they have the same data at the same
   * index.
   */
  readonly #databases: Map<number, MemoryBackend>;
  /** If false, writes stay in `writing` until `finishWrites` is called. */
  isDiskFast = true;
  isUp = true;

  constructor(options: ReplicaOptions, databases: Map<number, MemoryBackend>) {
    this.id = options.memberId;
    this.options = options;
    this.snapshot = options.stored.snapshot;
    this.hardState = options.stored.hardState;
    this.entries = [...options.stored.entries];
    this.#databases = databases;
    this.database = copyBackend(options.v3.backend);
    this.replica = new Replica(options);
  }

  /** Restarts the replica from the state on its disk. */
  restart(change: Partial<ReplicaOptions> = {}): void {
    const { snapshot, hardState, entries, options } = this;
    const after = entries.filter((entry) => entry.index > (snapshot?.index ?? 0));
    this.writing.length = 0;
    this.replica = new Replica({
      ...options,
      initialMembers: [],
      stored: { snapshot, hardState, entries: after },
      v3: openV3(copyBackend(this.database)),
      ...change,
    });
  }

  listEffects<T extends Effect["type"]>(type: T): Extract<Effect, { type: T }>[] {
    return this.effects.filter((effect): effect is Extract<Effect, { type: T }> => effect.type === type);
  }

  /** Performs the replica's pending effects, and returns the messages to send. */
  runTurn(): Message[] {
    const messages: Message[] = [];
    for (const effect of this.replica.takeEffects()) {
      if (effect.type === "send") messages.push(...effect.messages);
      else if (effect.type === "answers") this.#recordOutcomes(effect.answers);
      else {
        this.effects.push(effect);
        this.#perform(effect, messages);
      }
    }
    return messages;
  }

  finishWrites(): void {
    for (const order of this.writing.splice(0)) {
      this.#store(order);
      if (order.mustSync) this.replica.onWritten(order, this.#loadReceivedDatabase(order));
    }
  }

  #perform(effect: Effect, messages: Message[]): void {
    switch (effect.type) {
      case "write":
        this.writing.push(effect.write);
        if (this.isDiskFast) this.finishWrites();
        break;
      case "sendSnapshot":
        messages.push(effect.message);
        break;
      case "gatherSnapshot":
        if (effect.isForPeers) this.#databases.set(effect.index, copyBackend(this.replica.v3.backend));
        this.replica.onSnapshotGathered(Buffer.concat([...effect.pieces]));
        break;
      case "saveSnapshot":
        this.database = copyBackend(this.replica.v3.backend);
        this.snapshot = effect.snapshot;
        this.replica.onSnapshotSaved(effect.snapshot.index);
        break;
      default:
        break;
    }
  }

  #loadReceivedDatabase({ snapshot }: DiskWrite): V3Machine | undefined {
    if (snapshot === undefined) return undefined;
    const { index } = snapshot;
    this.database = must(this.#databases.get(index), () => `nobody has sent the database of ${index}`);
    return openV3(copyBackend(this.database));
  }

  #store({ snapshot, entries, hardState }: DiskWrite): void {
    if (snapshot !== undefined) {
      this.snapshot = snapshot;
      this.entries = [];
    }
    const [first] = entries;
    if (first !== undefined) {
      this.entries = this.entries.filter((entry) => entry.index < first.index).concat(entries);
    }
    if (hardState !== undefined) this.hardState = hardState;
  }

  #recordOutcomes(answers: readonly TicketOutcome[]): void {
    for (const { ticket, outcome } of answers) this.outcomes.set(ticket, outcome);
  }
}

export interface GroupOptions {
  readonly size?: number;
  readonly options?: Partial<ReplicaOptions>;
}

export class Group {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
  readonly nodes: Map<bigint, Node> = new Map();
  /** The messages in transit. */
  wire: Message[] = [];
  /** Returns true for each message that should be lost. */
  loses: (m: Message) => boolean = () => false;
  /** The version that each member reports, by ID. The default is 3.5.16. */
  readonly versions: Map<bigint, string> = new Map();
  readonly #databases = new Map<number, MemoryBackend>();
  #nowMs = 0;

  constructor({ size = 3, options = {} }: GroupOptions = {}) {
    const names = Array.from({ length: size }, (_, at) => `m${at + 1}`);
    const urls = new Map(names.map((name) => [name, [`http://${name}:2380`]]));
    const { id, members } = foundCluster(urls, "token");
    this.clusterId = id;
    this.members = members;
    for (const member of members) this.start(member, createFoundingState(members), members, options);
  }

  start(
    { id, name }: Pick<Member, "id" | "name">,
    stored: StoredState,
    initialMembers: readonly Member[],
    options: Partial<ReplicaOptions> = {},
  ): Node {
    let seed = Number(id % 1_000n);
    const all: ReplicaOptions = {
      memberId: id,
      clusterId: this.clusterId,
      version: "3.5.16",
      attributes: { name, clientUrls: [`http://${name}:2379`] },
      stored,
      v3: openV3(),
      initialMembers,
      now: { monotonicMs: this.#nowMs, wall: this.wall },
      heartbeatMs: TICK_MS,
      electionTicks: ELECTION_TICKS,
      preVote: true,
      requestBytesMax: 1_000_000,
      snapshotCount: 10_000,
      snapshotCatchUpEntries: 5_000,
      connections: { activeSince: () => -10_000, snapshotsInFlight: 0 },
      logger: SILENT,
      random: (limit) => {
        seed = (seed * 31 + 7) % 10_007;
        return seed % limit;
      },
      ...options,
    };
    const node = new Node(all, this.#databases);
    this.nodes.set(id, node);
    return node;
  }

  get wall(): bigint {
    return 1_700_000_000_000_000_000n + BigInt(this.#nowMs) * 1_000_000n;
  }

  node(at: number): Node {
    return must([...this.nodes.values()][at], () => `there is no node ${at}`);
  }

  get leader(): Node {
    const leading = [...this.nodes.values()].filter(({ isUp, id, replica }) => isUp && replica.leader === id);
    return must(leading[0], () => "nobody leads");
  }

  get followers(): Node[] {
    const { leader } = this;
    return [...this.nodes.values()].filter((node) => node !== leader && node.isUp);
  }

  /** Runs all replicas and delivers their messages until none is left. */
  settle(): void {
    for (let round = 0; round < 200; round += 1) {
      let isQuiet = true;
      for (const node of this.nodes.values()) {
        if (!node.isUp) continue;
        node.replica.setTime({ monotonicMs: this.#nowMs, wall: this.wall });
        const before = node.effects.length;
        const messages = node.runTurn();
        this.#respondToVersionQueries(node, before);
        this.wire.push(...messages);
        if (messages.length > 0 || node.effects.length > before) isQuiet = false;
      }
      const delivered = this.wire;
      this.wire = [];
      for (const m of delivered) this.#deliver(m);
      if (isQuiet && delivered.length === 0) return;
    }
    throw new Error("the group does not come to rest");
  }

  tick(count = 1): void {
    for (let at = 0; at < count; at += 1) {
      this.#nowMs += TICK_MS;
      for (const node of this.nodes.values()) {
        if (!node.isUp) continue;
        node.replica.setTime({ monotonicMs: this.#nowMs, wall: this.wall });
        node.replica.tick();
      }
      this.settle();
    }
  }

  /**
   * Runs until there is a leader, every member has published its attributes, and the cluster version is decided.
   * Returns the leader.
   */
  runUntilReady(): Node {
    this.settle();
    for (let at = 0; at < 100; at += 1) {
      this.tick();
      const nodes = [...this.nodes.values()].filter(({ isUp }) => isUp);
      const areKnown = nodes.every(({ replica }) => replica.cluster.version !== undefined);
      if (areKnown && nodes.every((node) => node.listEffects("published").length > 0)) return this.leader;
    }
    throw new Error("the group does not get ready");
  }

  /** Proposes a request, and runs until it has an outcome. */
  propose(node: Node, request: Omit<Request, "id">): RequestOutcome {
    const ticket = node.replica.requests.proposeV2(request);
    this.settle();
    return must(node.outcomes.get(ticket), () => `${request.method} ${request.path} was not answered`);
  }

  #deliver(m: Message): void {
    const to = this.nodes.get(m.to);
    const isLost = this.loses(m) || to === undefined || !to.isUp;
    const from = this.nodes.get(m.from);
    if (m.snapshot !== undefined) from?.replica.reportSnapshot(m.to, isLost ? "failed" : "finished");
    if (isLost) from?.replica.reportUnreachable(m.to);
    else to.replica.step(m);
  }

  #respondToVersionQueries(node: Node, from: number): void {
    for (const effect of node.effects.slice(from)) {
      if (effect.type !== "fetchVersions") continue;
      const seen = effect.members.map(({ id }): [bigint, string | undefined] => [
        id,
        this.nodes.get(id)?.isUp === true ? (this.versions.get(id) ?? "3.5.16") : undefined,
      ]);
      node.replica.onVersionsFetched(new Map(seen));
    }
  }
}
