/** Determines from consecutive surveys which members are alive. Missing evidence never counts as silence. Pure. */

import { listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { isMajority } from "#lib/quorum.ts";
import { isServing } from "../machine-status.ts";
import type { Survey } from "./survey.ts";
import type { LearnerWatch } from "./watch-learner.ts";

/** Each `sinceMs` is a time, not a duration. */
export type Liveness =
  | {
      readonly type: "alive" | "unknown";
      readonly reason: string;
      /** Set while only its ports show that it is alive. It has sent nothing since then. */
      readonly sinceMs?: number;
    }
  /** The member has sent nothing since the survey that ended at `sinceMs`. */
  | { readonly type: "silent"; readonly sinceMs: number }
  /** The voter does not run, and its agent has seen it exit again and again, and never serve, since `sinceMs`. */
  | { readonly type: "failed"; readonly sinceMs: number };

/** A survey, with what follows from it and from the earlier ones. The times come from this machine's monotonic clock. */
export interface AssessedSurvey extends Survey {
  readonly startMs: number;
  readonly endMs: number;
  /** The end of the first of these consecutive surveys. The cluster has had a quorum since then. */
  readonly quorumSinceMs: number;
  /** Has an entry for every member. */
  readonly liveness: ReadonlyMap<string, Liveness>;
  /** Recent evidence about the learner that the record names. */
  readonly learner?: LearnerWatch | undefined;
}

/** A longer gap between two surveys restarts the observation, because the quorum may have been lost during it. */
const GAP_MAX_MS = 30_000;
/**
 * A member whose ports answer only counts as silent after this long. Two surveys can follow each other more quickly than
 * two heartbeats, and a busy disk can hold a member up for seconds.
 */
const QUIET_MS_MIN = 5000;

/**
 * Adds each member's liveness to a survey.
 * @param previous The last survey. Undefined at first, and after a survey that failed.
 */
export function assessSurvey(
  previous: AssessedSurvey | undefined,
  survey: Survey & Pick<AssessedSurvey, "startMs" | "endMs">,
): AssessedSurvey {
  const recent =
    previous !== undefined && survey.endMs - previous.startMs <= GAP_MAX_MS ? previous : undefined;
  const quorumSinceMs = recent?.quorumSinceMs ?? survey.endMs;
  const now = { ...survey, quorumSinceMs };
  const assess = (member: ReportedMember): Liveness =>
    assessFailure(member, recent, now) ?? assessSilence(member.id, recent, now);
  return { ...now, liveness: new Map(survey.members.map((member) => [member.id, assess(member)])) };
}

/** Whether the member's peer port responds, or at least accepts connections. */
export function isReachable(id: string, { answering, listening }: Survey): boolean {
  return answering.has(id) || listening.has(id);
}

/** Whether more surveys are needed to tell if a member whose ports answer hangs. That takes a few seconds at most. */
export function hasUnheardMember({ liveness }: AssessedSurvey): boolean {
  return liveness.values().some(({ type, sinceMs }) => type === "alive" && sinceMs !== undefined);
}

/** Returns undefined unless the voter keeps exiting. Such a voter may talk to the leader each time before it does. */
function assessFailure(
  voter: ReportedMember,
  before: AssessedSurvey | undefined,
  now: Omit<AssessedSurvey, "liveness">,
): Liveness | undefined {
  const { member, failure } = now.agents?.get(voter.id) ?? {};
  if (voter.isLearner || failure === undefined || failure.attempts < 2 || isServing(member)) return undefined;
  // Only remove it between two starts, because the present one may succeed. If its agent has stopped it and the others
  // still hear it, then they hear a copy of its disk.
  if (member !== undefined || listTrafficChanges(voter.id, before, now).some((bytes) => bytes > 0)) {
    const liveness = assessSilence(voter.id, before, now);
    const reason = "keeps exiting, and its agent has started it again";
    return liveness.type === "silent" ? liveness : { type: "unknown", reason };
  }
  // Without a quorum, no member could have served.
  return { type: "failed", sinceMs: Math.max(now.endMs - failure.forMs, now.quorumSinceMs) };
}

function assessSilence(
  id: string,
  before: AssessedSurvey | undefined,
  now: Omit<AssessedSurvey, "liveness">,
): Liveness {
  const reason = now.answering.has(id)
    ? "answers this machine"
    : "accepts connections, so it is slow or paused";
  const alive = isReachable(id, now) ? ({ type: "alive", reason } as const) : undefined;
  const changes = listTrafficChanges(id, before, now);
  if (changes.some((bytes) => bytes > 0))
    return alive ?? { type: "alive", reason: "sends messages to other members" };
  const leader = findLeaderWithTraffic(now);
  if (alive !== undefined && id === leader) return alive;
  if (now.agents?.get(id)?.member?.isAdvancing)
    return { type: "unknown", reason: "is busy with its start or its database, as its agent says" };

  // A healthy follower talks only to the leader, so the other members cannot prove its silence.
  if (leader === undefined)
    return (
      alive ?? {
        type: "unknown",
        reason: "does not answer, but the leader's /metrics are unavailable to confirm that",
      }
    );
  const earlier = before?.liveness.get(id);
  const isComparable = before !== undefined && findLeaderWithTraffic(before) === leader;
  if (!isComparable || earlier === undefined || changes.some((bytes) => bytes !== 0))
    return alive === undefined
      ? { type: "unknown", reason: "does not answer, and the observation has just begun" }
      : { ...alive, sinceMs: now.endMs };
  const sinceMs = (earlier.type === "failed" ? undefined : earlier.sinceMs) ?? before.endMs;
  const isEarly = alive !== undefined && now.startMs - sinceMs < QUIET_MS_MIN;
  return isEarly ? { ...alive, sinceMs } : { type: "silent", sinceMs };
}

/** Returns how many bytes each other member has received from this one between the two surveys. */
function listTrafficChanges(id: string, before: Survey | undefined, now: Survey): readonly number[] {
  return [...now.traffic].flatMap(([observerId, { receivedBytes }]) => {
    const earlier = before?.traffic.get(observerId)?.receivedBytes;
    return earlier === undefined ? [] : [(receivedBytes.get(id) ?? 0) - (earlier.get(id) ?? 0)];
  });
}

/**
 * Returns the leader's ID, if exactly one serving member claims to lead, and its metrics show traffic from a majority. A real
 * leader hears from a majority, so otherwise these are not the counters that we expect.
 */
function findLeaderWithTraffic({ members, traffic }: Survey): string | undefined {
  const voters = listVoters(members);
  const [leader, rival] = [...traffic].filter(([, { isLeader }]) => isLeader);
  if (leader === undefined || rival !== undefined) return undefined;
  const [leaderId, { receivedBytes }] = leader;
  const heard = voters.filter(({ id }) => id === leaderId || (receivedBytes.get(id) ?? 0) > 0);
  return isMajority(heard.length, voters.length) ? leaderId : undefined;
}
