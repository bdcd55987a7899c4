/** One run of `quorate leave` or of a shrink, as the cluster and clock of the real `Departure`. It has a newcomer's faults. */

import { Departure, type ShrinkingCluster } from "#agent/membership/departure.ts";
import { SURVEY_VALID_MS } from "#agent/membership/replacement.ts";
import type { Roster } from "#agent/rules/decide-leave.ts";
import type { JoinLock } from "#agent/rules/survey.ts";
import type { Member } from "#etcd/members/member.ts";
import { check } from "../registry/ledger.ts";
import { JoinProcess } from "./join-process.ts";
import { type ModelMember, TICK_MS } from "./model-cluster.ts";
import type { JoinWorld } from "./world.ts";

const PATIENCE_MS = 30_000;

export class LeaveProcess implements ShrinkingCluster {
  readonly departure: Departure;
  readonly #world: JoinWorld;
  readonly #process: JoinProcess;
  readonly #startMs: number;
  readonly #size: number;
  /** The truth at the last roster. */
  #seen: {
    atMs: number;
    voters: readonly ModelMember[];
    running: readonly ModelMember[];
    leader?: ModelMember | undefined;
    isJoining: boolean;
    /** A learner that does not answer may be removed without having been chosen. */
    lostLearner?: ModelMember | undefined;
  } = {
    atMs: 0,
    voters: [],
    running: [],
    isJoining: false,
  };
  #removals = 0;

  /** @param size The size of a shrink, or 0 for `quorate leave`. */
  constructor(world: JoinWorld, size: number) {
    const { time, states } = world;
    this.#world = world;
    this.#process = new JoinProcess(world, "operator");
    this.#startMs = time.now;
    this.#size = size;
    const events = {
      waits: (reason: string) => world.note(`operator: ${reason}`),
      elected: () => states.add("leaderMoved"),
      removed: ({ id }: Member) => {
        if (id === this.#seen.lostLearner?.id && !world.left.has(id)) return;
        check(size > 0 || ++this.#removals === 1, "leaves-once", "one command removes two members");
        states.add("left");
      },
    };
    this.departure = new Departure(
      this,
      { now: () => time.now, sleep: (ms) => time.sleep(ms) },
      events,
      PATIENCE_MS,
    );
  }

  roster(): Promise<Roster> {
    const { cluster, time } = this.#world;
    return this.#process.send(() => {
      const { members, record, answering } = cluster.survey();
      const { voters, leader } = cluster;
      const isJoining = members.some(({ isLearner, name }) => isLearner && name === record?.name);
      if (this.#world.lock?.holder === this.#process) this.#world.rosterAt = time.now;
      const running = voters.filter(({ runs }) => runs);
      const lostLearner = cluster.members.find(({ isLearner, state }) => isLearner && state !== "up");
      this.#seen = { atMs: time.now, voters, running, leader, isJoining, lostLearner };
      return { members, record, leaderId: leader?.id ?? 0n, healthy: answering };
    });
  }

  tryLock(): Promise<JoinLock | undefined> {
    return this.#process.tryLock();
  }

  markLeft(id: bigint): Promise<void> {
    return this.#process.send(() => void this.#world.left.add(id));
  }

  moveLeader(id: bigint): Promise<void> {
    const { cluster } = this.#world;
    return this.#process.send(() => void (cluster.leader = cluster.get(id)), true);
  }

  remove(id: bigint): Promise<void> {
    const { cluster, time, left } = this.#world;
    const { atMs, voters, running, leader, isJoining, lostLearner } = this.#seen;
    const isVoter = voters.some((member) => member.id === id);
    const remaining = running.filter((member) => member.id !== id).length;
    const isUrgent = time.now - this.#startMs >= PATIENCE_MS;
    check(
      time.now - atMs <= SURVEY_VALID_MS + TICK_MS,
      "fresh-roster",
      `member ${id} is removed after a pause`,
    );
    check(
      left.has(id) || id === lostLearner?.id,
      "stays-away",
      `the machine of member ${id} cannot tell that it has left`,
    );
    if (isVoter) {
      check(
        remaining > (voters.length - 1) / 2,
        "keeps-the-quorum",
        `${remaining} of ${voters.length - 1} voters run`,
      );
      check(voters.length > this.#size, "not-below-the-size", `only ${voters.length} members vote`);
      check(isUrgent || leader?.id !== id, "no-election", `member ${id} still leads`);
      check(isUrgent || !isJoining, "one-at-a-time", `member ${id} leaves while another joins`);
    }
    this.#world.removingId = id;
    return this.#process
      .send(() => cluster.remove(id), true)
      .finally(() => (this.#world.removingId = undefined));
  }
}
