/** Injects faults at the scenario's rates, and heals them. */

import type { NodeId } from "#raft/message.ts";
import { EventCounts } from "./event-counts.ts";
import type { Random } from "./random.ts";
import type { Trace } from "./trace.ts";

/** Units of time per tick of an accurate clock. */
export const TICK = 10;

/** The maximum rate of each fault, per thousand messages (the first three) or ticks. */
export const FAULTS = {
  dropped: 250,
  duplicated: 200,
  delayed: 300,
  partition: 60,
  oneWay: 60,
  crash: 60,
  powerLoss: 50,
  clockPause: 40,
  freeze: 40,
  slowDisk: 50,
  fullDisk: 40,
} as const;
export type FaultKind = keyof typeof FAULTS;
export const FAULT_KINDS = Object.keys(FAULTS) as readonly FaultKind[];

const EVENT = { cut: 201, mend: 202, strike: 203 } as const;

/** A crash scheduled for the point `at` in the member's loop. */
export interface Crash<P extends string> {
  readonly at: P;
  readonly losesPower: boolean;
  readonly downFor: number;
}

/** A member that faults can affect. `P` names its crash points. */
export interface FaultTarget<P extends string> {
  readonly id: NodeId;
  readonly isUp: boolean;
  readonly isLeading: boolean;
  frozenUntil: number;
  clockPausedUntil: number;
  diskSlowUntil: number;
  diskFullUntil: number;
  plannedCrash: Crash<P> | undefined;
  /** Units of time between two ticks of its clock. */
  tickLength: number;
  start(): void;
}

export interface FaultyWorld {
  readonly now: number;
  readonly random: Random;
  readonly trace: Trace;
  readonly scenario: {
    readonly faults: Readonly<Record<FaultKind, number>>;
    readonly drift: number;
    readonly electionTicks: number;
  };
}

/** Members are numbered from 1. */
export interface Links {
  cut(from: number, to: number): void;
  heal(): void;
}

export class Faults<P extends string> {
  readonly injected = new EventCounts(FAULT_KINDS);
  readonly #world: FaultyWorld;
  readonly #members: readonly FaultTarget<P>[];
  readonly #network: Links;
  readonly #crashPoints: readonly P[];
  #isCut = false;

  constructor(
    world: FaultyWorld,
    members: readonly FaultTarget<P>[],
    network: Links,
    crashPoints: readonly P[],
  ) {
    this.#world = world;
    this.#members = members;
    this.#network = network;
    this.#crashPoints = crashPoints;
    const { random, scenario } = world;
    for (const member of members)
      member.tickLength = TICK - scenario.drift + random.below(2 * scenario.drift + 1);
  }

  /** Decides whether this fault hits a message. */
  shouldInject(kind: FaultKind): boolean {
    const isHit = this.#world.random.chance(this.#world.scenario.faults[kind]);
    if (isHit) this.injected.add(kind);
    return isHit;
  }

  /** Starts and ends faults. */
  tick(): void {
    if (this.#isCut && this.#world.random.chance(120)) this.#healNetwork();
    if (this.shouldInject("partition")) this.#partition();
    if (this.shouldInject("oneWay")) this.#cutOneWay();
    if (this.shouldInject("crash")) this.#inject("crash", (member) => this.#planCrash(member, false));
    if (this.shouldInject("powerLoss")) this.#losePower();
    if (this.shouldInject("clockPause"))
      this.#inject("clockPause", (member, until) => (member.clockPausedUntil = until));
    if (this.shouldInject("freeze")) this.#inject("freeze", (member, until) => (member.frozenUntil = until));
    if (this.shouldInject("slowDisk"))
      this.#inject("slowDisk", (member, until) => (member.diskSlowUntil = until));
    if (this.shouldInject("fullDisk"))
      this.#inject("fullDisk", (member, until) => (member.diskFullUntil = until));
  }

  /** Heals all faults. Every member restarts, and clocks keep only their normal drift. */
  end(): void {
    this.#healNetwork();
    for (const member of this.#members) {
      member.frozenUntil = 0;
      member.clockPausedUntil = 0;
      member.diskFullUntil = 0;
      member.diskSlowUntil = 0;
      member.plannedCrash = undefined;
      member.tickLength = TICK;
      if (!member.isUp) member.start();
    }
  }

  #healNetwork(): void {
    this.#isCut = false;
    this.#network.heal();
    this.#note(EVENT.mend, 0, () => "the network is whole");
  }

  /** Splits the network in two, often with the leader in the minority. */
  #partition(): void {
    const { random } = this.#world;
    const leader = this.#members.find(({ isUp, isLeading }) => isUp && isLeading);
    const isAlone = leader !== undefined && random.below(2) === 0;
    const side = this.#members.map((member) => (isAlone ? member === leader : random.below(2) === 0));
    this.#cut((from, to) => side[from] !== side[to]);
  }

  /** Cuts some links in one direction. */
  #cutOneWay(): void {
    const { random } = this.#world;
    const permille = random.pick([150, 300, 500]);
    this.#cut(() => random.chance(permille));
  }

  #cut(isCut: (from: number, to: number) => boolean): void {
    this.#network.heal();
    this.#isCut = true;
    const cuts: string[] = [];
    for (let from = 0; from < this.#members.length; from++) {
      for (let to = 0; to < this.#members.length; to++) {
        if (from === to || !isCut(from, to)) continue;
        this.#network.cut(from + 1, to + 1);
        cuts.push(`${from + 1}-${to + 1}`);
      }
    }
    this.#note(EVENT.cut, cuts.length, () => `cut: ${cuts.join(" ")}`);
  }

  #losePower(): void {
    // Occasionally all members lose power together.
    if (this.#world.random.below(6) > 0) this.#inject("powerLoss", (member) => this.#planCrash(member, true));
    else for (const member of this.#members) if (member.isUp) this.#planCrash(member, true);
  }

  #planCrash(member: FaultTarget<P>, losesPower: boolean): void {
    const { random } = this.#world;
    member.plannedCrash = {
      at: random.pick(this.#crashPoints),
      losesPower,
      downFor: random.between(1, 20 * TICK),
    };
  }

  #inject(kind: FaultKind, act: (member: FaultTarget<P>, until: number) => void): void {
    const { random, now, scenario } = this.#world;
    const member = random.pick(this.#members);
    if (!member.isUp) return;
    const until = now + random.between(TICK, 3 * scenario.electionTicks * TICK);
    this.#note(EVENT.strike, Number(member.id), () => `${member.id} ${kind} until ${until}`);
    act(member, until);
  }

  #note(kind: number, value: number, text: () => string): void {
    const { trace, now } = this.#world;
    trace.event(now, kind * 8, value, 0, text);
  }
}
