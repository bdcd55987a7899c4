/** Decides when a stuck leader hands over. Pure. docs/internals/upkeep.md, "A stuck leader", explains the rules. */

import { judgeMember } from "#discovery-api/health/member-health.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { isMajority } from "#lib/quorum.ts";
import { isServing, type MachineStatus, toMemberEvidence } from "../machine-status.ts";

/** The leader must be stuck for this long, and its successor must serve all that time. */
const STUCK_MS = 5000;
/**
 * A member that has handed over and then served again does not hand over for this long. If it is the load that stalls
 * whichever member leads, the leadership would otherwise go round and round.
 */
const PAUSE_MS = 600_000;

export interface OtherVoter {
  readonly member: ReportedMember;
  /** Undefined if its agent is silent. */
  readonly status: MachineStatus | undefined;
}

/** Whether the member may be a stuck leader. Only then is it worth asking the other voters. */
export function mayBeStuckLeader(own: MachineStatus): boolean {
  const { role, serves } = own.member ?? {};
  const isStuck = serves === false && judgeMember(toMemberEvidence(own), true) === "stuck";
  return isStuck && (role === "leader" || role === "unknown");
}

/** Follows one run of a member. */
export class HandOverRule {
  /** By ID: since when each voter could have taken over, without a break. */
  #readySinceMs: ReadonlyMap<string, number> = new Map();
  #hasHandedOver = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** Takes note of one round of statuses, and returns the voter that should lead, if the leadership must move now. */
  decide(own: MachineStatus, others: readonly OtherVoter[], nowMs: number): ReportedMember | undefined {
    if (this.#hasHandedOver && isServing(own.member)) {
      this.#hasHandedOver = false;
      if (own.member?.role === "follower") this.#pausedUntilMs = nowMs + PAUSE_MS;
    }
    const ready = nowMs < this.#pausedUntilMs ? [] : listSuccessors(own, others);
    const getSinceMs = ({ id }: ReportedMember): number => this.#readySinceMs.get(id) ?? nowMs;
    this.#readySinceMs = new Map(ready.map((member) => [member.id, getSinceMs(member)]));
    const successor = ready.find((member) => nowMs - getSinceMs(member) >= STUCK_MS);
    if (successor === undefined) return undefined;
    this.#hasHandedOver = true;
    // If the member still leads in the next round, the wait begins again.
    this.#readySinceMs = new Map();
    return successor;
  }
}

/** Returns the voters that could take over right now, or none unless this member leads and is stuck. */
function listSuccessors(own: MachineStatus, others: readonly OtherVoter[]): readonly ReportedMember[] {
  if (!mayBeStuckLeader(own) || !isLeader(own, others)) return [];
  const serving = others.filter(({ status }) => status?.member?.serves === true);
  // etcd can block as it steps down, and then never votes. The others must be able to elect a leader without it.
  if (!isMajority(serving.length, others.length + 1)) return [];
  return serving.map(({ member }) => member);
}

function isLeader(own: MachineStatus, others: readonly OtherVoter[]): boolean {
  const members = others.map(({ status }) => status?.member);
  // A member whose metrics hang too cannot tell its role, but it leads if all the others follow.
  if (own.member?.role === "unknown") return members.every((member) => member?.role === "follower");
  // A member whose log hangs goes on claiming to lead after the others have elected a new leader.
  return !members.some((member) => member?.role === "leader" && isServing(member));
}
