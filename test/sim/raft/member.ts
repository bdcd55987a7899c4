/**
 * A simulated member: the Raft core, a disk, a state machine, a clock and the loop that `raw-node.ts` requires. Each
 * step takes time, and the member can crash between any two steps.
 */
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { describeConfChange, describeConfig, EMPTY_CONF_STATE } from "#raft/conf.ts";
import { decodeConfChangeEntry } from "#raft/conf-entry.ts";
import { APPEND_THREAD, type Entry, isLocalThread, type Message, type NodeId } from "#raft/message.ts";
import type { Raft } from "#raft/raft.ts";
import { RawNode } from "#raft/raw-node.ts";
import type { Ready } from "#raft/ready.ts";
import { SILENT } from "#test/unit/raft/support/silent-logger.ts";
import type { Crash, FaultTarget } from "../faults.ts";
import { TICK } from "../faults.ts";
import type { Random } from "../random.ts";
import type { Trace } from "../trace.ts";
import type { Violation } from "../violation.ts";
import { applyChange, isSameMembership, type Membership, toConfState, toMembership } from "./config-model.ts";
import { Disk, type DiskWrite } from "./disk.ts";
import { applyToState } from "./history.ts";
import type { Observer } from "./observer.ts";
import { decodePayload, encodePayload, readProposalNumber } from "./payload.ts";
import type { Scenario } from "./scenario.ts";

/** Event codes for the trace hash. */
const EVENT = { start: 1, crash: 2, tick: 3, receive: 4, ready: 5, write: 6, apply: 7 } as const;

/** Where in its loop a member may be made to crash. */
export const CRASH_POINTS = ["now", "sent", "written", "synced", "answered", "applied"] as const;
export type CrashPoint = (typeof CRASH_POINTS)[number];

/** The services that the simulated world provides to a member. */
export interface Environment {
  readonly now: number;
  readonly random: Random;
  readonly scenario: Scenario;
  readonly trace: Trace;
  readonly observer: Observer;
  send(m: Message): void;
}

/** The state machine, lost in a crash and rebuilt from snapshot and log. */
export interface Machine {
  applied: number;
  state: number;
  membership: Membership;
}

/** Work that completes at a scheduled time. */
interface Job<T> {
  readonly work: T;
  readonly done: number;
}

export class Member implements FaultTarget<CrashPoint> {
  readonly id: NodeId;
  readonly disk: Disk;
  node: RawNode;
  machine: Machine;
  isUp = true;
  /** A member that was removed and switched off does not come back. */
  isRemoved = false;
  /** The process is paused until this time. */
  frozenUntil = 0;
  clockPausedUntil = 0;
  diskSlowUntil = 0;
  /** Writes fail until then. */
  diskFullUntil = 0;
  plannedCrash: Crash<CrashPoint> | undefined = undefined;
  /** Units of time between its ticks. */
  tickLength = TICK;

  readonly #world: Environment;
  #nextTick: number;
  #restartAt = 0;
  #writing: Job<Ready> | undefined = undefined;
  #appending: Job<readonly Message[]> | undefined = undefined;
  #appends: Message[] = [];
  #applying: Job<Message> | undefined = undefined;
  #applies: Message[] = [];
  #reports: { readonly to: NodeId; readonly result: "finished" | "failed" }[] = [];

  constructor(id: NodeId, world: Environment) {
    this.id = id;
    this.#world = world;
    this.disk = new Disk((state) => world.observer.onPersisted(this, state));
    this.#nextTick = 1 + world.random.below(TICK);
    this.machine = { applied: 0, state: 0, membership: toMembership(EMPTY_CONF_STATE) };
    this.node = this.#boot();
  }

  get raft(): Raft {
    return this.node.raft;
  }

  get isLeading(): boolean {
    return this.raft.role === "leader";
  }

  /** Makes this member a founder by giving it the initial snapshot. */
  found(index: number, membership: Membership): void {
    const snapshot = { index, term: 1, confState: toConfState(membership), data: encodePayload(0) };
    this.disk.write({ hardState: { term: 1, vote: 0n, commit: index }, entries: [], snapshot });
    this.disk.sync();
    this.node = this.#boot();
  }

  start(): void {
    this.isUp = true;
    this.node = this.#boot();
    const { term, vote, log } = this.raft;
    this.#note(
      EVENT.start,
      term,
      log.committed,
      () => `starts in term ${term}, vote ${vote}, ${log.describe()}`,
    );
    this.#world.observer.onStart(this);
  }

  /** Discards all memory. With `losesPower`, unsynced writes may also be lost. */
  crash(losesPower: boolean, downFor: number): void {
    // A write under way has reached the disk's cache in part, or not at all.
    const under =
      this.#writing !== undefined ? [this.#writing.work] : (this.#appending?.work.map(toDiskWrite) ?? []);
    if (this.#world.now >= this.diskFullUntil) for (const write of under) this.disk.write(write);
    const { lost, reordered } = this.disk.crash(losesPower, this.#world.random);
    if (lost > 0) this.#world.observer.countState("recoveries that cut the log");
    this.#world.observer.countTornRecords(lost, reordered);
    this.#note(
      EVENT.crash,
      lost,
      reordered,
      () => `crashes${losesPower ? " without power" : ""}, ${lost} records lost`,
    );
    this.isUp = false;
    this.plannedCrash = undefined;
    this.#restartAt = this.#world.now + downFor;
    this.#writing = undefined;
    this.#appending = undefined;
    this.#applying = undefined;
    this.#appends = [];
    this.#applies = [];
    this.#reports = [];
  }

  /** Advances by one unit of time. */
  run(): void {
    const { now } = this.#world;
    if (!this.isUp) {
      if (now >= this.#restartAt && !this.isRemoved) this.start();
      return;
    }
    if (now < this.frozenUntil || this.#crashIfPlanned("now")) return;
    if (now >= this.#nextTick) this.#tickClock();
    for (const { to, result } of this.#reports.splice(0)) {
      this.node.reportSnapshot(to, result);
      this.#world.observer.observe(this);
    }
    if (this.#writing !== undefined && now >= this.#writing.done && this.#isDiskWritable())
      this.#finishWrite(this.#writing.work);
    if (this.isUp && this.#appending !== undefined && now >= this.#appending.done && this.#isDiskWritable()) {
      this.#finishAppends(this.#appending.work);
    }
    if (this.isUp && this.#applying !== undefined && now >= this.#applying.done)
      this.#finishApply(this.#applying.work);
    if (this.isUp && this.#writing === undefined && this.node.hasReady()) this.#takeReady();
    if (this.isUp) this.#beginJobs();
  }

  receive(m: Message): void {
    this.node.step(m);
    this.#world.observer.observe(this);
  }

  reportSnapshot(to: NodeId, result: "finished" | "failed"): void {
    this.#reports.push({ to, result });
  }

  /** Takes a snapshot and discards all but the last `keep` entries before it. */
  compact(keep: number): void {
    const { applied, state, membership } = this.machine;
    this.disk.sync();
    const { commit } = this.disk.durable.initialState().hardState;
    // Recovery would skip a snapshot beyond the stored commit index.
    if (applied <= this.disk.durable.snapshot().index || applied > commit) return;
    this.disk.compact(applied, toConfState(membership), encodePayload(state >>> 0), applied - keep);
    this.#world.observer.countState("snapshots taken");
  }

  #boot(): RawNode {
    const { scenario, random } = this.#world;
    const snapshot = this.disk.view.snapshot();
    this.machine = {
      applied: snapshot.index,
      state: snapshot.index === 0 ? 0 : decodePayload(snapshot.data) | 0,
      membership: toMembership(snapshot.confState),
    };
    return new RawNode({
      id: this.id,
      electionTicks: scenario.electionTicks,
      heartbeatTicks: 1,
      storage: this.disk.view,
      applied: snapshot.index,
      asyncStorageWrites: scenario.asyncStorageWrites,
      messageBytesMax: scenario.tight ? 60 : 4096,
      applyingBytesMax: scenario.tight ? 80 : 4096,
      uncommittedBytesMax: scenario.tightProposals ? 120 : 65_536,
      inflightMessagesMax: scenario.tight ? 2 : 64,
      inflightBytesMax: scenario.tight ? 90 : 0,
      checkQuorum: scenario.checkQuorum,
      preVote: scenario.preVote,
      readOnly: scenario.leaseReads ? "leaseBased" : "safe",
      disableProposalForwarding: false,
      disableConfChangeValidation: false,
      stepDownOnRemoval: scenario.stepDownOnRemoval,
      logger: SILENT,
      random: (limit) => random.below(limit),
    });
  }

  #tickClock(): void {
    const { now, trace } = this.#world;
    this.#nextTick = now + this.tickLength;
    if (now < this.clockPausedUntil) return;
    trace.event(now, EVENT.tick, Number(this.id), this.raft.term, () => `${this.id} tick`);
    this.node.tick();
    this.#world.observer.observe(this);
  }

  #takeReady(): void {
    const ready = this.node.ready();
    const { observer, scenario, now } = this.#world;
    this.#note(EVENT.ready, ready.entries.length, ready.messages.length, () => {
      const { role, term, log } = this.raft;
      const first = ready.entries[0]?.index;
      const wrote = first === undefined ? "" : `, writes ${first}-${ready.entries.at(-1)?.index}`;
      return `ready as ${role} of term ${term} [${log.describe()}]${wrote}`;
    });
    observer.onWrite(this, ready.entries);
    for (const state of ready.readStates) observer.onReadResponse(this, decodePayload(state.context), state);
    for (const m of ready.messages) {
      if (!isLocalThread(m.to)) this.#world.send(m);
      else if (m.to === APPEND_THREAD) this.#appends.push(m);
      else this.#applies.push(m);
    }
    if (this.#crashIfPlanned("sent") || scenario.asyncStorageWrites) return;
    this.#writing = { work: ready, done: now + this.#drawWriteTime() };
    if (this.#writing.done === now && this.#isDiskWritable()) this.#finishWrite(ready);
  }

  /** Completes a `Ready` in synchronous mode, then calls `advance`. */
  #finishWrite(ready: Ready): void {
    this.#store(ready);
    this.#note(EVENT.write, ready.entries.length, ready.mustSync ? 1 : 0, () => "wrote");
    this.#writing = { work: { ...ready, hardState: undefined, entries: [], snapshot: undefined }, done: 0 };
    if (this.#crashIfPlanned("written")) return;
    if (ready.mustSync || ready.snapshot !== undefined) this.disk.sync();
    if (this.#crashIfPlanned("synced")) return;
    this.#restore(ready);
    for (const m of ready.messagesAfterSync) this.#world.send(m);
    if (this.#crashIfPlanned("answered")) return;
    this.#apply(ready.committed);
    if (this.#crashIfPlanned("applied")) return;
    this.#writing = undefined;
    this.node.advance();
    this.#world.observer.observe(this);
  }

  #beginJobs(): void {
    const { now, random } = this.#world;
    if (this.#appending === undefined && this.#appends.length > 0) {
      // Several writes may share one sync.
      const work = this.#appends.splice(0, random.between(1, 3));
      this.#appending = { work, done: now + this.#drawWriteTime() };
    }
    if (this.#applying === undefined) {
      const work = this.#applies.shift();
      if (work !== undefined) this.#applying = { work, done: now + random.below(3) };
    }
  }

  #finishAppends(orders: readonly Message[]): void {
    const writes = orders.map(toDiskWrite);
    for (const write of writes) this.#store(write);
    this.#note(EVENT.write, orders.length, 0, () => `wrote ${orders.length} orders`);
    this.#appending = { work: [], done: 0 };
    if (this.#crashIfPlanned("written")) return;
    const owes = orders.some(({ responses }) => responses.length > 0);
    if (owes || writes.some(({ entries, snapshot }) => entries.length > 0 || snapshot !== undefined))
      this.disk.sync();
    if (this.#crashIfPlanned("synced")) return;
    for (const write of writes) this.#restore(write);
    this.#appending = undefined;
    for (const { responses } of orders) this.#respond(responses);
    this.#crashIfPlanned("answered");
  }

  #finishApply(order: Message): void {
    this.#applying = undefined;
    this.#apply(order.entries);
    if (this.#crashIfPlanned("applied")) return;
    this.#respond(order.responses);
  }

  #respond(responses: readonly Message[]): void {
    for (const m of responses) {
      if (m.to === this.id) this.receive(m);
      else this.#world.send(m);
    }
  }

  #store(write: DiskWrite): void {
    const first = write.entries[0];
    if (first !== undefined && first.index <= this.disk.view.lastIndex())
      this.#world.observer.countState("logs truncated");
    this.disk.write(write);
  }

  /** Replaces the state machine with a stored snapshot. */
  #restore({ snapshot }: DiskWrite): void {
    if (snapshot === undefined || snapshot.index <= this.machine.applied) return;
    const { index, confState, data } = snapshot;
    this.machine = { applied: index, state: decodePayload(data) | 0, membership: toMembership(confState) };
    this.#world.observer.onRestore(this, snapshot);
  }

  #apply(entries: readonly Entry[]): void {
    const { observer } = this.#world;
    for (const entry of entries) {
      const { machine } = this;
      // A snapshot has overtaken this entry.
      if (entry.index <= machine.applied) continue;
      if (entry.index !== machine.applied + 1) {
        throw observer.createViolation(`${this.id} was to apply ${entry.index} after ${machine.applied}`);
      }
      machine.applied = entry.index;
      machine.state = applyToState(machine.state, entry);
      this.#applyChange(entry);
      this.#note(
        EVENT.apply,
        entry.index,
        machine.state,
        () => `applied ${entry.index} of term ${entry.term}`,
      );
      observer.onApply(this, entry);
      const proposal = readProposalNumber(entry);
      if (proposal !== undefined) observer.onProposalApplied(this, proposal, entry.index);
    }
  }

  /** All members skip an invalid change, as in etcd. */
  #applyChange(entry: Entry): void {
    const change = decodeConfChangeEntry(entry);
    if (change === undefined) return;
    const { observer } = this.#world;
    const before = this.machine.membership;
    const expected = applyChange(before, change);
    if (expected !== undefined) this.machine.membership = expected;
    try {
      const config = this.node.applyConfChange(change);
      // With a snapshot on its way to the disk, the core is ahead of the state machine.
      if (this.raft.log.hasSnapshotPending()) return;
      if (expected === undefined || !isSameMembership(toMembership(config), expected)) {
        throw this.#createMismatch(before, describeConfChange(change), describeConfig(config));
      }
      observer.onMembershipChange(this, before, expected);
      observer.observe(this);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      if (expected !== undefined)
        throw this.#createMismatch(before, describeConfChange(change), error.message);
      observer.countState("membership changes passed over");
    }
  }

  #createMismatch(before: Membership, change: string, result: string): Violation {
    return this.#world.observer.createViolation(
      `${this.id} made of ${describeConfig(toConfState(before))} by ${change}: ${result}; the model says otherwise`,
    );
  }

  /** Crashes the member if a crash is planned at this point, and returns whether it did. */
  #crashIfPlanned(point: CrashPoint): boolean {
    if (this.plannedCrash?.at !== point) return false;
    const { losesPower, downFor } = must(this.plannedCrash, () => "no plannedCrash");
    this.crash(losesPower, downFor);
    return true;
  }

  /** False while the disk is full: writes are tried again until there is room. */
  #isDiskWritable(): boolean {
    return this.#world.now >= this.diskFullUntil;
  }

  #drawWriteTime(): number {
    const { now, random, scenario } = this.#world;
    if (scenario.leaseReads) return 0;
    return now < this.diskSlowUntil ? random.between(2 * TICK, 8 * TICK) : random.below(3);
  }

  #note(kind: number, first: number, second: number, text: () => string): void {
    const { trace, now } = this.#world;
    trace.event(now, kind * 8 + Number(this.id), first, second, () => `${this.id} ${text()}`);
  }
}

/** Extracts the write from a storageAppend message. A term of 0 means no hard state. */
function toDiskWrite(m: Message): DiskWrite {
  const { term, vote, commit, entries, snapshot } = m;
  return { hardState: term === 0 ? undefined : { term, vote, commit }, entries, snapshot };
}
