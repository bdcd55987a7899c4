/** A minimal member: the Raft core, a log in memory, and the transport on a port of 127.0.0.1. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { Member } from "#etcd-api/peers/member.ts";
import { type FoundedCluster, foundCluster } from "#etcd-core/members/founding.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { PeerSink } from "#node/peer/interfaces.ts";
import { createPeerHandler } from "#node/peer/peer-handler.ts";
import { PeerStats } from "#node/peer/stats.ts";
import { PeerTransport } from "#node/peer/transport.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { MemoryStorage } from "#raft/memory-storage.ts";
import { type Entry, type Message, MessageType, NO_BYTES, type Snapshot } from "#raft/message.ts";
import { RawNode } from "#raft/raw-node.ts";
import { SILENT } from "#test/unit/raft/support/silent-logger.ts";
import { NO_LEASES } from "./leases.ts";

const TICK_MS = 100;
const MIB = 1024 * 1024;
const PIECE_BYTES = 32 * 1024;

export interface Founder {
  readonly name: string;
  readonly peerUrl: string;
}

const foundedBy = (founders: readonly Founder[]): FoundedCluster =>
  foundCluster(new Map(founders.map(({ name, peerUrl }) => [name, [peerUrl]])), "etcd-cluster");

async function* streamInPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    yield await Promise.resolve(bytes.subarray(at, at + PIECE_BYTES));
  }
}

export interface RaftMemberOptions {
  readonly name: string;
  readonly port: number;
  readonly founders: readonly Founder[];
  /** If false, the member has lost its disk and waits for a snapshot. */
  readonly hasFoundingEntries?: boolean;
  /** If true, the member never campaigns, and only leads after a leadership transfer. */
  readonly isPassive?: boolean;
}

export class RaftMember implements PeerSink {
  readonly id: bigint;
  readonly members: readonly Member[];
  readonly transport: PeerTransport;
  readonly node: RawNode;
  readonly stats: PeerStats;
  /** The applied entries, without configuration changes. */
  readonly applied: Entry[] = [];
  /** Types of the messages that came in. */
  readonly received: Set<MessageType> = new Set();
  snapshot: Snapshot | undefined = undefined;
  /** The database that arrived with the snapshot. */
  database = NO_BYTES;
  isRemovedSelf = false;
  readonly #storage = new MemoryStorage();
  readonly #removed = new Set<bigint>();
  readonly #closers: (() => unknown)[] = [];
  readonly #watchers = new Set<() => void>();

  constructor({ name, founders, hasFoundingEntries = true, isPassive = false }: RaftMemberOptions) {
    const founded = foundedBy(founders);
    const self = must(
      founded.members.find((member) => member.name === name),
      () => `${name} is no founder`,
    );
    this.id = self.id;
    this.members = founded.members;
    if (hasFoundingEntries) {
      this.#storage.append(buildFoundingEntries(founded.members));
      this.#storage.setHardState({ term: 1, vote: 0n, commit: founded.members.length });
    }
    this.node = new RawNode({
      id: this.id,
      electionTicks: 10,
      heartbeatTicks: 1,
      storage: this.#storage,
      applied: 0,
      asyncStorageWrites: false,
      messageBytesMax: MIB,
      applyingBytesMax: Number.POSITIVE_INFINITY,
      uncommittedBytesMax: Number.POSITIVE_INFINITY,
      inflightMessagesMax: 512,
      inflightBytesMax: 0,
      // A passive follower does not tick, so its leader's lease would never expire and it would ignore all candidates.
      checkQuorum: !isPassive,
      preVote: true,
      readOnly: "safe",
      disableProposalForwarding: false,
      disableConfChangeValidation: false,
      stepDownOnRemoval: true,
      logger: SILENT,
      random: (limit) => Math.floor(Math.random() * limit),
    });
    this.stats = new PeerStats(this.id, name, Date.now());
    this.transport = new PeerTransport({
      memberId: this.id,
      clusterId: founded.id,
      peerUrls: self.peerUrls,
      sink: this,
      tls: undefined,
      dialTimeoutMs: 2_000,
      stats: this.stats,
      logger: silentLogger,
    });
    for (const { id, peerUrls } of founded.members) this.transport.addPeer(id, peerUrls);
  }

  /** Starts a member that listens, ticks and campaigns. */
  static async start(options: RaftMemberOptions): Promise<RaftMember> {
    const member = new RaftMember(options);
    const handler = createPeerHandler({
      transport: member.transport,
      clusterId: foundedBy(options.founders).id,
      members: () => member.members,
      clusterVersion: () => undefined,
      promote: () => Promise.resolve({ type: "idNotFound" }),
      isDowngrading: () => false,
      leases: NO_LEASES,
      hashKv: () => Promise.resolve({ type: "futureRevision" }),
      logger: silentLogger,
    });
    const server = createServer(handler);
    server.listen(options.port, "127.0.0.1");
    await once(server, "listening");
    const ticking = setInterval(() => {
      if (options.isPassive === true && !member.isLeader) return;
      member.node.tick();
      member.processReady();
    }, TICK_MS);
    member.#closers.push(
      () => clearInterval(ticking),
      () => member.transport.close(),
      () => {
        server.closeAllConnections();
        server.close();
      },
    );
    member.processReady();
    return member;
  }

  /** Returns the ID of the founder with this name. */
  getFounderId(name: string): bigint {
    const founder = this.members.find((member) => member.name === name);
    return must(founder, () => `${name} is no founder`).id;
  }

  get isLeader(): boolean {
    return this.node.raft.role === "leader";
  }

  async close(): Promise<void> {
    for (const close of this.#closers.splice(0)) await close();
  }

  /** Handles all pending work of the Raft core. */
  processReady(): void {
    while (this.node.hasReady()) {
      const ready = this.node.ready();
      this.#send(ready.messages);
      if (ready.snapshot !== undefined) {
        this.#storage.applySnapshot(ready.snapshot);
        this.snapshot = ready.snapshot;
      }
      if (ready.hardState !== undefined) this.#storage.setHardState(ready.hardState);
      this.#storage.append(ready.entries);
      this.#send(ready.messagesAfterSync);
      for (const entry of ready.committed) {
        const change = decodeConfChangeEntry(entry);
        if (change === undefined) this.applied.push(entry);
        else this.node.applyConfChange(change);
      }
      this.node.advance();
    }
    for (const watch of this.#watchers) watch();
  }

  /** Waits until a condition holds, checking it after each `processReady`. */
  async waitUntil(what: string, isTrue: () => boolean, patienceMs = 30_000): Promise<void> {
    const deadline = AbortSignal.timeout(patienceMs);
    await new Promise<void>((resolve, reject) => {
      const check = (): void => {
        if (isTrue()) resolve();
        else if (deadline.aborted)
          reject(new Error(`${patienceMs} ms passed without ${what}; ${this.#describe()}`));
        else return;
        this.#watchers.delete(check);
      };
      this.#watchers.add(check);
      check();
    });
  }

  #describe(): string {
    return `${this.applied.length} entries applied, message types received: ${[...this.received].join(", ")}`;
  }

  /** True if an entry with this text in it was applied. */
  hasApplied(text: string): boolean {
    return this.applied.some(({ data }) => Buffer.from(data).includes(text));
  }

  #send(messages: readonly Message[]): void {
    this.transport.send(messages);
    for (const m of messages) {
      if (m.type === MessageType.snap) this.transport.sendSnapshot(m, () => streamInPieces(this.database));
    }
  }

  deliver(m: Message): void {
    this.received.add(m.type);
    this.node.step(m);
    this.processReady();
  }

  isRemoved(id: bigint): boolean {
    return this.#removed.has(id);
  }

  reportUnreachable(id: bigint): void {
    this.node.reportUnreachable(id);
    this.processReady();
  }

  reportSnapshot(id: bigint, result: "finished" | "failed"): void {
    this.node.reportSnapshot(id, result);
    this.processReady();
  }

  reportSelfRemoved(): void {
    this.isRemovedSelf = true;
    this.processReady();
  }

  async saveDatabase(_snapshotIndex: number, body: AsyncIterable<Uint8Array>): Promise<void> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of body) chunks.push(Buffer.from(chunk));
    this.database = Buffer.concat(chunks);
  }
}
