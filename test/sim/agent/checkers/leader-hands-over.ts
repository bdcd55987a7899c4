/**
 * A stuck leader hands over within 30 seconds if the other voters serve and can do without it. No other member hands
 * over, and the leadership does not go round in circles.
 */
import type { EtcdMember } from "../etcd/etcd-member.ts";
import { listVoters } from "../etcd/log.ts";

const HAND_OVER_MS = 30_000;
const PAUSE_MS = 600_000;
/** The statuses that an agent has collected are at most this old when it acts on them, unless the agent was paused. */
const ANSWER_AGE_MS = 15_000;
/** An agent cannot miss that its member serves for this long. */
const NOTICEABLE_MS = 7000;

/** Follows one run of a member. */
export class HandOverChecker {
  readonly #member: EtcdMember;
  #dueSinceMs: number | undefined;
  #unwellAtMs = 0;
  #requestedAtMs = Number.NEGATIVE_INFINITY;
  #hasMoved = false;
  /** When it first served again after it had handed over, and whether its agent must have noticed that. */
  #recovery: { readonly atMs: number; isNoticed: boolean } | undefined;

  constructor(member: EtcdMember) {
    this.#member = member;
  }

  /** Call it in every tick. */
  observe(): void {
    const member = this.#member;
    const { host } = member;
    const { world } = host;
    const { now } = world.time;
    if (!member.serves || host.has("unreadable")) this.#unwellAtMs = now;
    else if (Number.isFinite(this.#requestedAtMs)) {
      this.#recovery ??= { atMs: now, isNoticed: false };
      const servedMs = now - Math.max(this.#unwellAtMs, this.#requestedAtMs);
      this.#recovery.isNoticed ||= this.#hasMoved && !member.isLeader && servedMs >= NOTICEABLE_MS;
    }
    this.#dueSinceMs = this.#isDue() ? (this.#dueSinceMs ?? now) : undefined;
    const dueMs = now - (this.#dueSinceMs ?? now);
    world.check(dueMs < HAND_OVER_MS, "stuck-leader-hands-over", `${host.name} is stuck, and still leads`);
  }

  /** @param hasMoved Whether the request has made another member the leader. */
  checkRequest(targetId: string, hasMoved: boolean): void {
    const { host, data, id, serves } = this.#member;
    const { world, name } = host;
    const { now } = world.time;
    const isRepeated = this.#recovery?.isNoticed === true && now - this.#recovery.atMs < PAUSE_MS;
    world.check(!isRepeated, "leadership-stays", `${name} hands over again, although it had recovered`);
    this.#requestedAtMs = now;
    this.#hasMoved = hasMoved;
    this.#recovery = undefined;
    if (hasMoved) world.states.add("stuck leader handed over");

    const sinceMs = now - ANSWER_AGE_MS;
    // Two copies of a disk answer for the same member.
    if (host.pausedUntilMs > sinceMs || data.cluster.hasRunCopy) return;
    world.check(
      !serves || this.#unwellAtMs > sinceMs,
      "leadership-stays",
      `${name} hands over while it serves`,
    );
    const voters = listVoters(data.applied);
    const served = voters.filter(
      (each) => each.id !== id && (data.cluster.servedAtMs.get(each.id) ?? 0) > sinceMs,
    );
    world.check(
      served.length > voters.length / 2 && served.some((each) => each.id === targetId),
      "hand-over-is-safe",
      `${name} hands over to ${targetId}, although only ${served.length} of ${voters.length} voters serve`,
    );
  }

  #isDue(): boolean {
    const member = this.#member;
    const { host, data } = member;
    const { world } = host;
    if (!member.isLeader || member.serves || member.isDefragmenting || host.has("unreadable")) return false;
    // After a hand-over, the agent may be pausing. Calls that get lost interrupt its evidence.
    const isExcused =
      this.#recovery !== undefined || world.enabled.has("lostCall") || world.enabled.has("delayedCall");
    if (isExcused) return false;
    const able = world.hosts.filter(
      (other) =>
        other.member?.leader === member &&
        other.member.serves &&
        member.dials(other.member) &&
        !other.has("unreadable") &&
        world.network.hasRoute(host, other, "agent"),
    );
    return able.length > listVoters(data.applied).length / 2;
  }
}
