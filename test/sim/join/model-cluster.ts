/** A model of an etcd cluster as joining machines see it, and the truth that they cannot see. */

import type { JoinRecord } from "#agent/rules/join-record.ts";
import type { PeerTraffic } from "#agent/rules/peer-traffic.ts";
import type { Survey } from "#agent/rules/survey.ts";
import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError } from "#lib/errors.ts";

export const REPLACE_AFTER_MS = 20_000;

export class ModelMember implements Member {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[] = [];
  name = "";
  isLearner: boolean;
  /** `cut` runs, but newcomers cannot reach it. `gone` has no disk: it is destroyed, or has not started. */
  state: "up" | "cut" | "paused" | "down" | "gone" = "gone";
  changedAt = 0;
  hidesMetrics = false;
  hasForeignKeys = false;
  readonly received: Map<bigint, number> = new Map();
  aliveAt: number;
  /** The last time at which it had been down for REPLACE_AFTER_MS, and the last at which a quorum had seen all of that. */
  deadAt = -Infinity;
  provenDeadAt = -Infinity;

  constructor(id: bigint, peerUrls: readonly string[], isLearner: boolean, now: number) {
    this.id = id;
    this.peerUrls = peerUrls;
    this.isLearner = isLearner;
    this.aliveAt = now;
  }

  get runs(): boolean {
    return this.state === "up" || this.state === "cut";
  }
}

/** The voters that must be connected for an addition: `all` in etcd 3.4, `quorum` in 3.6. `none` also allows many learners. */
export type Strictness = "all" | "quorum" | "none";

export const TICK_MS = 250;
/** A survey can miss a shorter loss of the quorum. */
const NOTICEABLE_MS = 3000;

export class ModelCluster {
  members: readonly ModelMember[] = [];
  record: JoinRecord | undefined;
  leader: ModelMember | undefined;
  readonly #strictness: Strictness;
  #lastId = 0n;
  #quorumAt = 0;
  #quorumSince = 0;

  constructor(strictness: Strictness) {
    this.#strictness = strictness;
  }

  get voters(): readonly ModelMember[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  get hasQuorum(): boolean {
    return this.#running > this.voters.length / 2;
  }

  get #running(): number {
    return this.voters.filter(({ runs }) => runs).length;
  }

  /** Followers exchange messages only with the leader. Without a leader, everybody campaigns. */
  tick(now: number): void {
    const candidates = this.hasQuorum ? this.voters.filter(({ runs }) => runs) : [];
    const leader = candidates.find((each) => each === this.leader) ?? candidates.at(-1);
    this.leader = leader;
    const running = this.members.filter(({ runs }) => runs);
    for (const to of running) {
      for (const from of running)
        if (from !== to && [undefined, from, to].includes(leader))
          to.received.set(from.id, (to.received.get(from.id) ?? 0) + 1);
    }
    if (leader !== undefined) this.#quorumAt = now;
    else if (now - this.#quorumAt > NOTICEABLE_MS) this.#quorumSince = now;
    const since = now - REPLACE_AFTER_MS + 2 * TICK_MS;
    for (const member of this.members) {
      if (member.runs || member.state === "paused") member.aliveAt = now;
      if (member.aliveAt <= since) member.deadAt = now;
      if (member.aliveAt <= since && this.#quorumSince <= since) member.provenDeadAt = now;
    }
  }

  survey(): Survey {
    const ids = (wanted: string): Set<bigint> =>
      new Set(this.members.filter(({ state }) => state === wanted).map(({ id }) => id));
    const witnesses = this.members.filter(({ state, hidesMetrics }) => state === "up" && !hidesMetrics);
    const trafficOf = (member: ModelMember): PeerTraffic => ({
      isLeader: member === this.leader,
      receivedBytes: new Map(member.received),
      sendFailures: new Map(),
    });
    return {
      members: this.members.map(({ id, name, peerUrls, isLearner }) => ({
        id,
        name,
        peerUrls,
        isLearner,
        clientUrls: [],
      })),
      record: this.record,
      answering: ids("up"),
      listening: ids("paused"),
      traffic: new Map(witnesses.map((member) => [member.id, trafficOf(member)])),
      hasLearners: true,
    };
  }

  add(peerUrls: readonly string[], isLearner: boolean, now: number): ModelMember {
    const { length } = this.voters;
    const needed = { all: length, quorum: Math.floor((length + 1) / 2) + 1, none: 0 }[this.#strictness];
    if (length > 1 && this.#running < needed) throw new EnvironmentError("unhealthy", "unhealthy cluster");
    if (this.members.some((member) => member.peerUrls[0] === peerUrls[0])) fail("peer URL exists");
    if (this.#strictness !== "none" && this.members.length > length) fail("too many learners");
    const member = new ModelMember(++this.#lastId, peerUrls, isLearner, now);
    this.members = [...this.members, member];
    return member;
  }

  get(id: bigint): ModelMember {
    return this.members.find((member) => member.id === id) ?? fail("member not found");
  }

  remove(id: bigint): void {
    const removed = this.get(id);
    this.members = this.members.filter((member) => member !== removed);
  }
}

export function fail(message: string): never {
  throw new EnvironmentError("unavailable", message);
}
