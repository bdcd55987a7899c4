/**
 * Performs the steps that `decideLeave` chooses. Each step starts from a new survey, so an interrupted run is simply
 * repeated. Pure: the simulator runs this class with its own cluster and clock.
 */

import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { labelOf, sharesUrl } from "../rules/decide-join.ts";
import { decideLeave, type Goal, type LeaveDecision, type Roster } from "../rules/decide-leave.ts";
import type { JoinLock, RunningCluster } from "../rules/survey.ts";
import type { JoinClock } from "../support/wait-log.ts";
import { locked, poll, validMs } from "./replacement.ts";

/** An election makes members look unhealthy for a moment, so a refusal must last this long. */
const REFUSAL_MS = 3000;

/** Only `roster` opens a connection. The errors are those of RunningCluster. */
export interface ShrinkingCluster extends Pick<RunningCluster, "tryLock" | "remove"> {
  roster(): Promise<Roster>;
  moveLeader(id: bigint, timeoutMs: number): Promise<void>;
  /** Records that the member leaves on purpose, so that its machine does not join again. */
  markLeft(id: bigint): Promise<void>;
}

export interface DepartureEvents {
  waits(reason: EnvironmentError): void;
  elected(member: Member): void;
  removed(member: Member): void;
}

export class Departure {
  readonly #cluster: ShrinkingCluster;
  readonly #clock: JoinClock;
  readonly #events: DepartureEvents;
  readonly #urgentAtMs: number;

  /** @param clock Its `sleep` sets the time limit, by rejecting. @param patienceMs The time until a removal is urgent. */
  constructor(cluster: ShrinkingCluster, clock: JoinClock, events: DepartureEvents, patienceMs: number) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#events = events;
    this.#urgentAtMs = clock.now() + patienceMs;
  }

  /** Waits until the cluster has a quorum and accepts the credentials. Changes nothing. */
  roster(): Promise<Roster> {
    return this.#poll(() => this.#cluster.roster());
  }

  /**
   * The name is resolved once, because a waiting machine with the same name may take the place.
   * @param name A member's name, or its ID in hex.
   * @returns the members instead, if none has that name. @throws RefusedError
   */
  async leave(name: string): Promise<readonly Member[] | undefined> {
    const { members } = await this.roster();
    const [member, ...twins] = members.filter((each) => each.name === name || formatId(each.id) === name);
    if (member === undefined) return members;
    if (twins.length > 0)
      throw new RefusedError(
        "duplicate_name",
        `${[member, ...twins].map(labelOf).join(" and ")} have the same name`,
        { advice: "set --name to one of the IDs" },
      );
    await this.#reach({ id: member.id });
    return undefined;
  }

  /** The token must have the size already, or waiting machines take the places. @throws RefusedError */
  shrink(size: number): Promise<void> {
    return this.#reach({ size });
  }

  async #reach(goal: Goal): Promise<void> {
    let refusedAtMs: number | undefined;
    await this.#poll(async () => {
      for (;;) {
        const decision = this.#decide(goal, await this.#cluster.roster());
        const nowMs = this.#clock.now();
        refusedAtMs = decision.type === "refuse" ? (refusedAtMs ?? nowMs) : undefined;
        if (decision.type === "refuse" && nowMs - (refusedAtMs ?? nowMs) >= REFUSAL_MS)
          throw new RefusedError("removal_refused", decision.reason);
        if ("reason" in decision) throw new EnvironmentError("unavailable", decision.reason);
        // Only the lock proves that no machine is about to join with the former size.
        if (decision.type === "done" && "id" in goal) return true;
        if (await locked(this.#cluster, (lock) => this.#step(goal, lock))) return true;
      }
    });
  }

  /** @returns whether the goal is reached. */
  async #step(goal: Goal, lock: JoinLock): Promise<boolean> {
    const startMs = this.#clock.now();
    const seen = await this.#cluster.roster();
    const decision = this.#decide(goal, seen);
    if ("reason" in decision) throw new EnvironmentError("unavailable", decision.reason);
    // Joining machines restore the number of voters in the record.
    const record = "size" in goal ? seen.record && { ...seen.record, voters: 0 } : seen.record;
    // A learner that is only in the way has not left on purpose, so its machine may join again.
    const isChosen = decision.type === "remove" && ("size" in goal || decision.member.id === goal.id);
    if (isChosen) await this.#cluster.markLeft(decision.member.id);
    await lock.write(record?.step === "done" && record.voters === 0 ? undefined : record);
    if (decision.type === "done") return true;
    const { type, member } = decision;
    const timeoutMs = validMs(startMs, this.#clock);
    if (type === "elect") {
      await this.#cluster.moveLeader(member.id, timeoutMs);
      this.#events.elected(member);
      return false;
    }
    await this.#cluster.remove(member.id, timeoutMs);
    this.#events.removed(member);
    if (record?.step === "promote" && sharesUrl(member, record))
      await lock.write(record.voters > 0 ? { ...record, step: "done" } : undefined);
    return "id" in goal && isChosen;
  }

  #decide(goal: Goal, seen: Roster): LeaveDecision {
    return decideLeave(goal, seen, this.#clock.now() >= this.#urgentAtMs);
  }

  #poll<T>(attempt: () => Promise<T>): Promise<T> {
    return poll(this.#clock, (error) => this.#events.waits(error), attempt);
  }
}
