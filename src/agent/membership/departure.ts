/**
 * Performs the steps that `decideLeave` chooses. Each step starts from a new survey, so an interrupted run is simply
 * repeated. Pure: the simulator runs this class with its own cluster and clock.
 */

import { formatMemberLabel, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import {
  decideLeave,
  holdShrink,
  type LeaderSurvey,
  type LeaveDecision,
  type LeaveGoal,
} from "../rules/membership/decide-leave.ts";
import type { JoinLock, RunningCluster } from "../rules/membership/survey.ts";
import type { JoinClock } from "../rules/wait-log.ts";
import { getChangeTimeoutMs, poll, withClusterLock } from "./replacement.ts";

/**
 * An election makes members look unhealthy for a moment, so a rejection or a member's silence only counts once it has
 * lasted this long.
 */
const CONFIRM_AFTER_MS = 3000;

/** Only `surveyLeader` opens a connection. The methods throw the same errors as those of `RunningCluster`. */
export interface ShrinkingCluster extends Pick<RunningCluster, "tryLock" | "remove"> {
  surveyLeader(): Promise<LeaderSurvey>;
  moveLeader(id: string, timeoutMs: number): Promise<void>;
  /** Records that the member leaves on purpose, so that its machine does not join again. */
  markLeft(member: ReportedMember): Promise<void>;
  /** Whether `markLeft` has recorded a member with this name or hexadecimal ID. */
  isMarkedLeft(name: string): Promise<boolean>;
}

export interface LeaveRequest {
  /** A member's name, or its ID in hex. */
  readonly name: string;
  /** Set if the name was read from the member's own disk, so it cannot be a typo. */
  readonly isOwn?: boolean;
  /** Returns the token's size, if it is known. For a forced removal, the function itself is undefined. */
  readonly readSize: (() => Promise<number | undefined>) | undefined;
}

export interface DepartureEvents {
  onWait(reason: EnvironmentError): void;
  onLeaderMoved(member: ReportedMember): void;
  onRemoved(member: ReportedMember): void;
}

export class Departure {
  readonly #cluster: ShrinkingCluster;
  readonly #clock: JoinClock;
  readonly #events: DepartureEvents;
  readonly #endMs: number;
  #urgentAtMs: number;
  /**
   * When the leaving member fell silent, meaning that it neither responds to this machine nor sends to the current
   * leader.
   */
  #silence: { readonly evidence: string; readonly sinceMs: number } | undefined;

  /** @param clock Its `sleep` enforces `timeoutMs`, by rejecting. A removal becomes urgent after half of that time. */
  constructor(cluster: ShrinkingCluster, clock: JoinClock, events: DepartureEvents, timeoutMs: number) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#events = events;
    this.#endMs = clock.now() + timeoutMs;
    this.#urgentAtMs = clock.now() + timeoutMs / 2;
  }

  /** Waits until the cluster accepts the credentials, and the members that are to stay are healthy. Changes nothing. */
  async waitUntilShrinkable(size: number): Promise<void> {
    await this.#poll(async () => {
      const hold = holdShrink(size, await this.#cluster.surveyLeader());
      if (hold !== undefined) throw toWaitError(hold);
      return true;
    });
  }

  /**
   * Removes a member. Its name is resolved to an ID only once, because a waiting machine with the same name may fill
   * the vacancy.
   * @returns undefined after a removal, or the current members if the member was already gone.
   * @throws RefusedError
   */
  async leave({ name, isOwn, readSize }: LeaveRequest): Promise<readonly ReportedMember[] | undefined> {
    const { members } = await this.#poll(() => this.#cluster.surveyLeader());
    const [member, ...duplicates] = members.filter((each) => each.name === name || each.id === name);
    if (member === undefined) {
      if (!isOwn) await this.#checkLeft(name, members);
      return members;
    }
    if (duplicates.length > 0)
      throw new RefusedError(
        "duplicate_name",
        `${[member, ...duplicates].map(formatMemberLabel).join(" and ")} have the same name`,
        { advice: "set --name to one of the IDs" },
      );
    // The token may be resized while the command waits.
    await this.#runUntilGoal(async () => ({
      id: member.id,
      wantedSize: readSize && ((await readSize()) ?? "unknown"),
    }));
    return undefined;
  }

  async #checkLeft(name: string, members: readonly ReportedMember[]): Promise<void> {
    const hasLeft = await this.#poll(async () => {
      await this.#cluster.surveyLeader();
      return this.#cluster.isMarkedLeft(name);
    });
    if (hasLeft) return;
    throw new RefusedError(
      "member_unknown",
      `${name} is not a member, and no member has left under that name`,
      {
        advice: `set --name to one of ${members.map(formatMemberLabel).toSorted().join(", ")}`,
      },
    );
  }

  /**
   * Removes members until `size` voters remain. Resize the token first, or waiting machines will fill the vacancies.
   * @throws RefusedError
   */
  shrink(size: number): Promise<void> {
    return this.#runUntilGoal(() => Promise.resolve({ size }));
  }

  async #runUntilGoal(readGoal: () => Promise<LeaveGoal>): Promise<void> {
    let rejectedAtMs: number | undefined;
    await this.#poll(async () => {
      const goal = await readGoal();
      for (;;) {
        const decision = this.#decide(goal, await this.#cluster.surveyLeader());
        const nowMs = this.#clock.now();
        rejectedAtMs = decision.type === "reject" ? (rejectedAtMs ?? nowMs) : undefined;
        if (decision.type === "reject" && nowMs - (rejectedAtMs ?? nowMs) >= CONFIRM_AFTER_MS)
          throw new RefusedError("removal_refused", decision.reason);
        // Postpone the point of urgency, so that a long wait for a replacement does not use up the time for handing
        // over the leadership.
        if (decision.type === "hold") this.#urgentAtMs = (nowMs + this.#endMs) / 2;
        if ("reason" in decision) throw toWaitError(decision);
        // A removal is finished here. A shrink still takes the lock, to be sure that no machine is about to join with
        // the old size.
        if (decision.type === "done" && "id" in goal) return true;
        if (await withClusterLock(this.#cluster, (lock) => this.#takeStep(goal, lock))) return true;
      }
    });
  }

  /** Performs one step under the lock, and returns whether the goal has been reached. */
  async #takeStep(goal: LeaveGoal, lock: JoinLock): Promise<boolean> {
    const startMs = this.#clock.now();
    const seen = await this.#cluster.surveyLeader();
    const decision = this.#decide(goal, seen);
    if ("reason" in decision) throw toWaitError(decision);
    // A shrink clears the record's voter count, because joining machines would grow the cluster back to it.
    const record = "size" in goal ? seen.record && { ...seen.record, voters: 0 } : seen.record;
    // A learner that is removed only because it is in the way has not left on purpose, so its machine may join again.
    const isChosen = decision.type === "remove" && ("size" in goal || decision.member.id === goal.id);
    if (isChosen) await this.#cluster.markLeft(decision.member);
    await lock.write(record?.step === "done" && record.voters === 0 ? undefined : record);
    if (decision.type === "done") return true;
    const { type, member } = decision;
    const timeoutMs = getChangeTimeoutMs(startMs, this.#clock);
    if (type === "elect") {
      await this.#cluster.moveLeader(member.id, timeoutMs);
      this.#events.onLeaderMoved(member);
      return false;
    }
    await this.#cluster.remove(member.id, timeoutMs);
    this.#events.onRemoved(member);
    if (record?.step === "promote" && sharesUrl(member, record))
      await lock.write(record.voters > 0 ? { ...record, step: "done" } : undefined);
    return "id" in goal && isChosen;
  }

  #decide(goal: LeaveGoal, seen: LeaderSurvey): LeaveDecision {
    const isUrgent = this.#clock.now() >= this.#urgentAtMs;
    // A dead member does not count as a copy of the data, so its removal need not wait for the cluster to be complete.
    const isDead = "id" in goal && this.#watchSilence(goal.id, seen) >= CONFIRM_AFTER_MS;
    return decideLeave(isDead ? { id: goal.id } : goal, seen, isUrgent);
  }

  /** Tracks the member's silence, and returns how many milliseconds it has lasted. */
  #watchSilence(id: string, { healthy, leaderId, receivedBytes }: LeaderSurvey): number {
    const nowMs = this.#clock.now();
    const evidence = `${leaderId} ${receivedBytes?.get(id)}`;
    if (healthy.has(id)) this.#silence = undefined;
    else if (this.#silence?.evidence !== evidence) this.#silence = { evidence, sinceMs: nowMs };
    return nowMs - (this.#silence?.sinceMs ?? nowMs);
  }

  #poll<T>(attempt: () => Promise<T>): Promise<T> {
    return poll(this.#clock, (error) => this.#events.onWait(error), attempt);
  }
}

function toWaitError(decision: Extract<LeaveDecision, { reason: string }>): EnvironmentError {
  const options = decision.type === "hold" ? { advice: decision.advice } : {};
  return new EnvironmentError("unavailable", decision.reason, options);
}
