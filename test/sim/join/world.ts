/** The state of one simulated run of replacements, and the faults that strike its members. */
import { SURVEY_VALID_MS } from "#agent/membership/replacement.ts";
import { EventCounts } from "../coverage.ts";
import { Random } from "../random.ts";
import { VirtualTime } from "../registry/virtual-time.ts";
import { Trace } from "../trace.ts";
import { ModelCluster, type ModelMember, REPLACE_AFTER_MS } from "./model-cluster.ts";

export const JOIN_FAULTS = [
  "destroyed",
  "down",
  "paused",
  "cut",
  "noMetrics",
  "crash",
  "newcomerPaused",
  "lostResponse",
  "foreignKeys",
  "crashLoop",
  "diskReturns",
] as const;
export const JOIN_STATES = [
  "voterRemoved",
  "sameAddressReplaced",
  "ownLearnerRemoved",
  "abandonedLearnerRemoved",
  "promoted",
  "promotedByAnother",
  "lockTaken",
  "leaseExpired",
  "noQuorum",
  "full",
  "resized",
  "movedAside",
  "copyRefused",
  "moved",
  "largerThanToken",
  "left",
  "leaderMoved",
  "leaveRefused",
  "shrunk",
] as const;

type Fault = (typeof JOIN_FAULTS)[number];
export type JoinState = (typeof JOIN_STATES)[number];

export const FAULTY_MS = 150_000;
/** The removal of a member that was dead this recently may still be on its way. */
const DOOMED_MS = 60_000;

export class JoinWorld {
  readonly time = new VirtualTime();
  readonly faults: EventCounts<Fault> = new EventCounts(JOIN_FAULTS);
  readonly states: EventCounts<JoinState> = new EventCounts(JOIN_STATES);
  readonly random: Random;
  readonly trace: Trace;
  readonly cluster: ModelCluster;
  lock: { readonly holder: object } | undefined;
  /** The token's size, and the number of voters that the cluster should have. */
  size: number;
  wanted: number;
  /** The addresses of destroyed machines, which new machines may get. */
  readonly freeUrls: string[] = [];
  /** The members that an operator has chosen to remove. */
  readonly left = new Set<bigint>();
  /** The operator has not finished, so the token does not grow. */
  isOperating = false;
  /** When the operator last read the members under the lock. It may then remove any of them without looking again. */
  rosterAt = -Infinity;
  /** The member whose removal the operator has sent. If that is delayed, it may hit a learner that has become a voter. */
  removingId: bigint | undefined;
  readonly #enabled: readonly Fault[];

  constructor(seed: number, keptLines: number) {
    const random = new Random(seed);
    this.random = random;
    this.trace = new Trace(keptLines);
    this.cluster = new ModelCluster(random.pick(["all", "quorum", "none"]));
    this.#enabled = JOIN_FAULTS.filter(() => random.chance(700));
    this.wanted = random.pick([3, 5]);
    this.size = random.pick([3, this.wanted]);
    if (this.size < this.wanted) this.states.add("largerThanToken");
    for (let at = 0; at < this.wanted; at++) this.start(this.cluster.add([`founder${at}`], false, 0));
  }

  note(text: string): void {
    this.trace.event(this.time.now, 0, text.length, 0, () => text);
  }

  strikes(fault: Fault, permille: number): boolean {
    if (this.time.now >= FAULTY_MS || !this.#enabled.includes(fault) || !this.random.chance(permille))
      return false;
    this.faults.add(fault);
    this.note(`fault: ${fault}`);
    return true;
  }

  start(member: ModelMember): void {
    member.name = member.peerUrls.join();
    member.aliveAt = this.time.now;
    this.#set(member, "up");
    if (!member.isLearner || !this.strikes("foreignKeys", 100)) return;
    member.hasForeignKeys = true;
    // An operator follows the advice in the log.
    this.time.after(REPLACE_AFTER_MS, () => this.#set(member, "gone"));
  }

  /** A member at a new address sends messages, but nobody reaches it until it has updated its URL. */
  move(member: ModelMember): void {
    this.states.add("moved");
    this.#set(member, "cut");
  }

  /** Called for every tick. */
  injectFault(): void {
    const { random, time } = this;
    if (this.size === 3 && !this.isOperating && time.now < FAULTY_MS && random.chance(1)) {
      this.size = this.wanted = 5;
      this.states.add("resized");
    }
    const member = random.pick(this.cluster.members);
    if (member.state !== "up") return;
    const permille = member.isLearner ? 100 : 3;
    const later = (undo: () => unknown): unknown =>
      time.after(random.between(1000, 2 * REPLACE_AFTER_MS), undo);
    if (this.strikes("noMetrics", permille)) {
      member.hidesMetrics = true;
      later(() => (member.hidesMetrics = false));
    }
    const state = (["down", "paused", "cut"] as const).find((fault) => this.strikes(fault, permille));
    if (state !== undefined) {
      this.#set(member, state);
      later(() => member.state === "gone" || this.#set(member, "up"));
    } else if (this.#survivesLossOf(member) && this.strikes("destroyed", 4 * permille)) {
      this.#set(member, "gone");
      this.freeUrls.push(...member.peerUrls);
    }
  }

  #set(member: ModelMember, state: ModelMember["state"]): void {
    member.state = state;
    member.changedAt = this.time.now;
    if (state === "down") member.received.clear();
    this.cluster.tick(this.time.now);
    this.note(`member ${member.id} is ${state}`);
  }

  /** No replacement can heal a cluster that has lost a majority of its disks. */
  #survivesLossOf(member: ModelMember): boolean {
    const { voters, members } = this.cluster;
    const safe = voters.filter(
      (each) =>
        each !== member &&
        each.id !== this.removingId &&
        each.runs &&
        !this.left.has(each.id) &&
        this.time.now - each.deadAt > DOOMED_MS,
    );
    const leaving = this.time.now - this.rosterAt <= SURVEY_VALID_MS ? 1 : 0;
    return safe.length - leaving > (members.length - leaving) / 2;
  }
}
