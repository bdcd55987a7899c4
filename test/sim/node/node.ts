/**
 * A simulated node: a replica, a disk, clocks, connections, and a loop that mirrors `src/node/member/engine.ts` and
 * `src/node/member/write-queue.ts`. Each step takes time, and the node can crash between any two steps.
 */

import type { Member } from "#etcd-api/peers/member.ts";
import { buildFoundingEntries } from "#etcd-core/members/founding-entries.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { must } from "#lib/assert.ts";
import type { DiskWrite, Effect, RequestOutcome, TicketOutcome } from "#node/replica/effects.ts";
import { Replica } from "#node/replica/replica.ts";
import type { Now, PeerConnections, StoredState } from "#node/replica/replica-options.ts";
import { EMPTY_HARD_STATE, type Message, type NodeId, type Snapshot } from "#raft/message.ts";
import { copyBackend, openV3 } from "#test/support/v3-state.ts";
import { describeMessage } from "#test/unit/raft/support/script-text.ts";
import { SILENT } from "#test/unit/raft/support/silent-logger.ts";
import type { Crash, FaultTarget } from "../faults.ts";
import { TICK } from "../faults.ts";
import { Violation } from "../violation.ts";
import { NodeDisk } from "./disk.ts";
import type { NodeEnvironment } from "./environment.ts";

const VERSION = "3.5.16";
const OLD_VERSION = "3.4.23";
const CLUSTER_VERSIONS: readonly string[] = ["3.5.0", "3.4.0", "3.0.0"];
/** One unit of the world's time: a tick is a heartbeat of 100 ms. */
export const UNIT_MS = 10;
/** The wall clock's start, in 2026. */
const EPOCH = 1_790_000_000_000_000_000n;
/** How long a removed member keeps running. */
const REMOVAL_UNITS = 100;
const REQUEST_BYTES_MAX = 1_000_000;
/** How long sending a snapshot suspends log compaction. */
const SENT_UNITS = 300;

const EVENT = { start: 1, crash: 2, tick: 3, write: 5, save: 6, answer: 7, stop: 8 } as const;

/** Where in its loop a node may be made to crash. */
export const NODE_CRASH_POINTS = ["now", "told", "written", "synced", "reported", "kept", "marked"] as const;
export type NodeCrashPoint = (typeof NODE_CRASH_POINTS)[number];

/** A queued disk operation. */
type Job =
  | { readonly type: "order"; readonly order: DiskWrite }
  /** Writes the WAL mark of a local snapshot whose file is stored. */
  | { readonly type: "mark"; readonly snapshot: Snapshot };

interface Due<T> {
  readonly at: number;
  readonly work: T;
}

export class SimNode implements FaultTarget<NodeCrashPoint> {
  readonly id: NodeId;
  readonly member: Member;
  readonly disk: NodeDisk;
  isUp = false;
  /** Whether the node has left the cluster and been switched off. */
  isRemoved = false;
  frozenUntil = 0;
  clockPausedUntil = 0;
  diskSlowUntil = 0;
  diskFullUntil = 0;
  plannedCrash: Crash<NodeCrashPoint> | undefined = undefined;
  tickLength = TICK;

  readonly #world: NodeEnvironment;
  /** The wall clock's offset in nanoseconds. */
  readonly #skew: bigint;
  #current: Replica | undefined;
  #nextTick = 0;
  #restartAt = 0;
  #startedAt = 0;
  #stopAt = Infinity;
  #jobs: Job[] = [];
  #underWay: Due<readonly Job[]> | undefined;
  #saving: Due<Snapshot> | undefined;
  #gathering: { readonly pieces: Iterator<Uint8Array>; readonly made: Uint8Array[] } | undefined;
  readonly #later: Due<() => void>[] = [];
  readonly #waiting = new Map<number, (outcome: RequestOutcome) => void>();
  /** The members that this node has connections to, and other senders that it responds to. */
  readonly #peers = new Set<NodeId>();
  readonly #removedPeers = new Set<NodeId>();
  #snapshotsInFlight = 0;
  #isCompacting = false;

  constructor(member: Member, clusterId: bigint, world: NodeEnvironment) {
    this.id = member.id;
    this.member = member;
    this.#world = world;
    this.disk = new NodeDisk(world.getFolder(member.id), { nodeId: member.id, clusterId });
    this.#skew = BigInt(world.random.below(world.scenario.skew + 1));
  }

  get replica(): Replica {
    if (this.#current === undefined) throw new Violation("crash", `${this.name} was asked before it started`);
    return this.#current;
  }

  get name(): string {
    return this.member.name;
  }

  get isLeading(): boolean {
    return this.isUp && this.replica.leader === this.id;
  }

  get monotonicMs(): number {
    return (this.#world.now - this.#startedAt) * UNIT_MS;
  }

  /** The number of requests that have no response yet. */
  get unanswered(): number {
    return this.#waiting.size;
  }

  /** Starts for the first time. A founder's log lists all founders, and any other log is empty. */
  begin(founders: readonly Member[], initialMembers: readonly Member[]): void {
    const entries = buildFoundingEntries(founders);
    const last = entries.at(-1);
    const hardState =
      last === undefined ? EMPTY_HARD_STATE : { term: last.term, vote: 0n, commit: last.index };
    this.disk.found({ entries, hardState });
    this.#boot({ snapshot: undefined, hardState, entries }, initialMembers);
  }

  /** Starts from the state on disk. */
  start(): void {
    const world = this.#world;
    let stored: StoredState;
    try {
      stored = this.disk.recover();
    } catch (error) {
      throw new Violation("restart", `${this.name} does not start: ${String(error)}`);
    }
    world.countState("restarts from a snapshot", stored.snapshot === undefined ? 0 : 1);
    this.#boot(stored, []);
  }

  /** Discards all memory. With `losesPower`, unsynced writes may also be lost. */
  crash(losesPower: boolean, downFor: number): void {
    const world = this.#world;
    // A write in progress may have partly reached the disk's cache.
    if (this.#underWay !== undefined && this.#isDiskWritable()) this.#store(this.#underWay.work.slice(0, 1));
    const { lostSectors } = this.disk;
    this.disk.crash(losesPower, world.random);
    world.countState("torn logs cut", this.disk.lostSectors > lostSectors ? 1 : 0);
    this.#note(EVENT.crash, losesPower ? 1 : 0, () => `crashes${losesPower ? " without power" : ""}`);
    this.isUp = false;
    this.plannedCrash = undefined;
    this.#restartAt = world.now + downFor;
    for (const onOutcome of this.#waiting.values())
      onOutcome({ type: "failed", reason: "stopped", message: "it crashed" });
    this.#waiting.clear();
    this.#jobs = [];
    this.#underWay = undefined;
    this.#saving = undefined;
    this.#gathering = undefined;
    this.#later.length = 0;
    this.#stopAt = Infinity;
  }

  /** Shuts the node down permanently. */
  shutDown(): void {
    this.isRemoved = true;
    if (this.isUp) this.crash(false, 0);
  }

  /** Advances by one unit of time. */
  run(): void {
    const { now } = this.#world;
    if (!this.isUp) {
      if (now >= this.#restartAt && !this.isRemoved) this.start();
      return;
    }
    if (now < this.frozenUntil || this.#crashIfPlanned("now")) return;
    if (now >= this.#stopAt) {
      this.#note(EVENT.stop, 0, () => "stops: it was removed");
      this.shutDown();
      return;
    }
    this.replica.setTime(this.#readClocks());
    if (now >= this.#nextTick) this.#tickClock();
    if (this.#isDiskWritable()) this.#commitDatabase();
    for (const due of this.#later.splice(0)) {
      if (due.at <= now) due.work();
      else this.#later.push(due);
    }
    this.#gather();
    if (this.#underWay !== undefined && now >= this.#underWay.at && this.#isDiskWritable()) this.#finish();
    if (this.isUp && this.#saving !== undefined && now >= this.#saving.at && this.#isDiskWritable())
      this.#storeSnapshot();
    if (this.isUp) this.#runTurn();
  }

  receive(m: Message): void {
    this.#feedInput(() => {
      // A sender gets responses even before it is a known member.
      this.#peers.add(m.from);
      this.replica.step(m);
    });
  }

  /** Called when another member rejects this node because it has been removed. */
  onRejectedAsRemoved(): void {
    if (this.isUp && this.#stopAt === Infinity) this.#stopAt = this.#world.now + REMOVAL_UNITS;
  }

  hasRemoved(id: NodeId): boolean {
    return this.#removedPeers.has(id);
  }

  /**
   * Sends a request to the replica, and calls `onOutcome` with the result.
   * @param submit Submits the request and returns its ticket.
   */
  request(submit: (replica: Replica) => number, onOutcome: (outcome: RequestOutcome) => void): void {
    this.#feedInput(() => this.#waiting.set(submit(this.replica), onOutcome));
  }

  /** Reports the result of sending a message. */
  reportSendResult(to: NodeId, result: "unreachable" | "snapshot finished" | "snapshot failed"): void {
    if (!this.isUp) return;
    this.#after(1, () => {
      if (result === "unreachable") this.replica.reportUnreachable(to);
      else this.replica.reportSnapshot(to, result === "snapshot finished" ? "finished" : "failed");
      if (result !== "unreachable") this.#after(SENT_UNITS, () => this.#snapshotsInFlight--);
    });
  }

  #boot(stored: StoredState, initialMembers: readonly Member[]): void {
    const { id } = this;
    const world = this.#world;
    const { scenario, random, now } = world;
    this.isUp = true;
    this.#startedAt = now;
    this.#nextTick = now + 1 + random.below(TICK);
    this.#peers.clear();
    this.#removedPeers.clear();
    this.#snapshotsInFlight = 0;
    const { name, clientUrls } = this.member;
    this.#current = new Replica({
      memberId: id,
      clusterId: world.clusterId,
      version: VERSION,
      attributes: { name, clientUrls },
      stored,
      v3: this.#openDatabase(),
      initialMembers,
      now: this.#readClocks(),
      heartbeatMs: TICK * UNIT_MS,
      electionTicks: scenario.electionTicks,
      requestBytesMax: REQUEST_BYTES_MAX,
      preVote: random.below(100) < scenario.preVotePercent,
      snapshotCount: scenario.snapshotCount,
      snapshotCatchUpEntries: scenario.snapshotCatchUpEntries,
      connections: this.#createConnections(),
      logger: SILENT,
      random: (limit) => random.below(limit),
    });
    this.#note(EVENT.start, this.replica.applied, () => `starts at ${this.replica.applied}`);
  }

  #createConnections(): PeerConnections {
    const isConnected = (other: NodeId): boolean => this.#world.isConnected(this.id, other);
    const inFlight = (): number => this.#snapshotsInFlight;
    return {
      activeSince: (other) => (isConnected(other) ? 0 : undefined),
      get snapshotsInFlight() {
        return inFlight();
      },
    };
  }

  #readClocks(): Now {
    const { now } = this.#world;
    return {
      monotonicMs: this.monotonicMs,
      wall: EPOCH + this.#skew + BigInt(now * UNIT_MS) * 1_000_000n,
    };
  }

  #tickClock(): void {
    const { now } = this.#world;
    this.#nextTick = now + this.tickLength;
    if (now < this.clockPausedUntil) return;
    this.#note(EVENT.tick, this.replica.term, () => "tick");
    this.replica.tick();
  }

  #feedInput(give: () => void): void {
    if (!this.isUp) return;
    this.replica.setTime(this.#readClocks());
    give();
  }

  #runTurn(): void {
    const { replica } = this;
    const world = this.#world;
    for (const effect of replica.takeEffects()) this.#perform(effect);
    world.afterTurn(this);
    if (this.#crashIfPlanned("told")) return;
    if (this.#underWay === undefined && this.#jobs.length > 0) {
      // Several writes may share one sync.
      const work = this.#jobs.splice(0, world.random.between(1, world.scenario.writesPerSync));
      this.#underWay = { at: world.now + this.#drawWriteTime(), work };
    }
  }

  #perform(effect: Effect): void {
    const world = this.#world;
    switch (effect.type) {
      case "write":
        this.#jobs.push({ type: "order", order: effect.write });
        break;
      case "send":
        for (const m of effect.messages) this.#send(m);
        break;
      case "sendSnapshot":
        this.#snapshotsInFlight++;
        world.countState("snapshots sent");
        this.#send(effect.message);
        break;
      case "gatherSnapshot":
        this.#check(this.#gathering === undefined, "two snapshots are gathered at once");
        if (effect.isForPeers) world.storeDatabase(effect.index, copyBackend(this.replica.v3.backend));
        this.#gathering = { pieces: effect.pieces[Symbol.iterator](), made: [] };
        break;
      case "saveSnapshot":
        this.#check(this.#saving === undefined, "two snapshots are saved at once");
        this.disk.database = copyBackend(this.replica.v3.backend);
        this.#saving = { at: world.now + this.#drawWriteTime(), work: effect.snapshot };
        break;
      case "release":
        this.disk.release(effect.index, world.scenario.filesKept);
        break;
      case "addPeer":
      case "updatePeer":
        this.#check(effect.id !== this.id, "it is its own peer");
        this.#peers.add(effect.id);
        break;
      case "removePeer":
        this.#peers.delete(effect.id);
        this.#removedPeers.add(effect.id);
        break;
      case "resetPeers":
        this.#peers.clear();
        for (const { id } of effect.members) if (id !== this.id) this.#peers.add(id);
        break;
      case "answers":
        this.#respond(effect.answers);
        break;
      case "leader":
        if (effect.isSelf) world.onElected(this, effect.term);
        break;
      case "published":
        break;
      case "fetchVersions":
        this.#fetchVersions(effect.members);
        break;
      case "clusterVersion":
        world.countState("cluster versions set");
        this.#check(CLUSTER_VERSIONS.includes(effect.to), `the cluster's version is ${effect.to}`);
        break;
      case "removed":
        world.countState("members that stopped when removed");
        this.onRejectedAsRemoved();
        break;
      case "dropSnapshot":
        break;
      case "compact":
        this.#isCompacting = true;
        break;
      case "versionTooLow":
        throw new Violation("effects", `${this.name} says ${effect.type}`);
      default:
        effect satisfies never;
    }
  }

  #send(m: Message): void {
    if (m.to === this.id || m.to === 0n) this.#check(false, `it sends ${describeMessage(m)}`);
    // etcd's transport drops messages to unknown peers.
    if (this.#peers.has(m.to)) this.#world.send(m);
    else if (m.snapshot !== undefined) this.reportSendResult(m.to, "snapshot failed");
  }

  #fetchVersions(members: readonly Member[]): void {
    const { id } = this;
    const world = this.#world;
    const version = world.hasOldMembers ? OLD_VERSION : VERSION;
    const seen = new Map(
      members.map((other) => [other.id, world.isConnected(id, other.id) ? version : undefined]),
    );
    this.#after(1 + world.random.below(20), () => this.replica.onVersionsFetched(seen));
  }

  #respond(answers: readonly TicketOutcome[]): void {
    for (const { ticket, outcome } of answers) {
      const onOutcome = this.#waiting.get(ticket);
      this.#check(onOutcome !== undefined, `ticket ${ticket} is answered, and nobody waits for it`);
      this.#waiting.delete(ticket);
      this.#note(EVENT.answer, 0, () => `answers ${ticket}: ${outcome.type}`);
      onOutcome?.(outcome);
    }
  }

  /** Gathers a few more pieces of a snapshot, while the tree keeps changing. */
  #gather(): void {
    const gathering = this.#gathering;
    const world = this.#world;
    if (gathering === undefined) return;
    for (let left = world.random.below(3); left > 0; left--) {
      const { done, value } = gathering.pieces.next();
      if (done !== true) {
        gathering.made.push(value);
        continue;
      }
      this.#gathering = undefined;
      this.replica.onSnapshotGathered(Buffer.concat(gathering.made));
      return;
    }
  }

  #finish(): void {
    const work = this.#underWay?.work ?? [];
    this.#underWay = undefined;
    this.#store(work);
    if (this.#crashIfPlanned("written")) return;
    this.disk.sync();
    this.#note(EVENT.write, work.length, () => `wrote ${work.length} pieces`);
    if (this.#crashIfPlanned("synced")) return;
    for (const job of work) {
      if (job.type === "mark") this.replica.onSnapshotSaved(job.snapshot.index);
      else if (job.order.mustSync) this.replica.onWritten(job.order, this.#install(job.order));
      if (this.#crashIfPlanned("reported")) return;
    }
  }

  #store(work: readonly Job[]): void {
    for (const job of work) {
      if (job.type === "mark") {
        this.disk.mark(job.snapshot);
        continue;
      }
      const { snapshot } = job.order;
      if (snapshot !== undefined) {
        this.#world.countState("snapshots installed");
        this.disk.received.set(snapshot.index, this.#world.getDatabase(snapshot.index));
        this.disk.storeSnapshot(snapshot);
        this.disk.mark(snapshot);
        this.disk.sync();
      }
      this.disk.write(job.order);
    }
  }

  /** Installs the database that came with a snapshot. */
  #install({ snapshot }: DiskWrite): V3Machine | undefined {
    if (snapshot === undefined) return undefined;
    const { disk } = this;
    disk.database = must(disk.received.get(snapshot.index), () => "a snapshot came without its database");
    disk.received.delete(snapshot.index);
    return this.#openDatabase();
  }

  /** Loads the stored database, and resumes its compaction. */
  #openDatabase(): V3Machine {
    const world = this.#world;
    const machine = openV3(copyBackend(this.disk.database), world.scenario);
    const { compactRevision, finishedCompactRevision } = machine.kv;
    this.#isCompacting = compactRevision > finishedCompactRevision;
    world.countState("compactions resumed", this.#isCompacting ? 1 : 0);
    world.onOpened(this, machine);
    return machine;
  }

  /** Commits at random times. Committed changes are not replayed from the log. */
  #commitDatabase(): void {
    const { random, scenario } = this.#world;
    if (this.#isCompacting && random.chance(scenario.slices))
      this.#isCompacting = this.replica.v3.kv.compactSlice(scenario.compactionBatch);
    if (random.chance(scenario.commits)) this.disk.database = copyBackend(this.replica.v3.backend);
  }

  /** Stores a local snapshot's file and queues its WAL mark. */
  #storeSnapshot(): void {
    const snapshot = this.#saving?.work;
    if (snapshot === undefined) return;
    this.disk.storeSnapshot(snapshot);
    this.#saving = undefined;
    this.#world.countState("snapshots kept");
    this.#note(EVENT.save, snapshot.index, () => `kept a snapshot of ${snapshot.index}`);
    if (this.#crashIfPlanned("kept")) return;
    this.#jobs.push({ type: "mark", snapshot });
    this.#crashIfPlanned("marked");
  }

  #after(units: number, work: () => void): void {
    this.#later.push({ at: this.#world.now + units, work });
  }

  #crashIfPlanned(point: NodeCrashPoint): boolean {
    const { plannedCrash } = this;
    if (plannedCrash?.at !== point) return false;
    this.crash(plannedCrash.losesPower, plannedCrash.downFor);
    return true;
  }

  #isDiskWritable(): boolean {
    return this.#world.now >= this.diskFullUntil;
  }

  #drawWriteTime(): number {
    const { now, random } = this.#world;
    return now < this.diskSlowUntil ? random.between(2 * TICK, 8 * TICK) : random.below(3);
  }

  #check(condition: boolean, message: string): void {
    if (!condition) throw new Violation("effects", `${this.name}: ${message}`);
  }

  #note(kind: number, value: number, text: () => string): void {
    const { trace, now } = this.#world;
    trace.event(now, kind * 8 + Number(this.id % 8n), value, 0, () => `${this.name} ${text()}`);
  }
}
