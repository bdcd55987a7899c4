/** Determines from consecutive surveys which members are alive. Missing evidence never counts as silence. Pure. */
import type { Survey } from "./survey.ts";
import type { LearnerWatch } from "./turnover/watch-learner.ts";

/** `sinceMs` is the `endMs` of the survey after which the member has sent nothing. It is a time, not a duration. */
export type Liveness =
  | { readonly type: "alive" | "unknown"; readonly reason: string }
  | { readonly type: "silent"; readonly sinceMs: number };

/** The times come from this machine's monotonic clock. */
export interface TimedSurvey extends Survey {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Observation extends TimedSurvey {
  /** Has an entry for every member. */
  readonly liveness: ReadonlyMap<bigint, Liveness>;
  /** Recent evidence about the learner that the record names. */
  readonly learner?: LearnerWatch | undefined;
}

/** A longer gap between two surveys restarts the observation, because the quorum may have been lost during it. */
const GAP_MAX_MS = 30_000;

/**
 * Adds each member's liveness to a survey.
 * @param previous The last observation. Undefined at first, and after a survey that failed.
 */
export function toObservation(previous: Observation | undefined, survey: TimedSurvey): Observation {
  const recent =
    previous !== undefined && survey.endMs - previous.startMs <= GAP_MAX_MS ? previous : undefined;
  return {
    ...survey,
    liveness: new Map(survey.members.map(({ id }) => [id, assessLiveness(id, recent, survey)])),
  };
}

function assessLiveness(id: bigint, before: Observation | undefined, now: Survey): Liveness {
  if (now.answering.has(id)) return { type: "alive", reason: "answers this machine" };
  if (now.listening.has(id))
    return { type: "alive", reason: "accepts connections, so it is only slow or paused" };
  const changes = [...now.traffic].flatMap(([observerId, { receivedBytes }]) => {
    const earlier = before?.traffic.get(observerId)?.receivedBytes;
    return earlier === undefined ? [] : [(receivedBytes.get(id) ?? 0) - (earlier.get(id) ?? 0)];
  });
  if (changes.some((bytes) => bytes > 0)) return { type: "alive", reason: "sends messages to other members" };

  // A healthy follower talks only to the leader, so the other members cannot prove its silence.
  const leader = findLeaderWithTraffic(now);
  if (leader === undefined)
    return {
      type: "unknown",
      reason: "does not answer, but the leader's /metrics are unavailable to confirm that",
    };
  const earlier = before?.liveness.get(id);
  const isComparable = before !== undefined && findLeaderWithTraffic(before) === leader;
  // If the last survey reached the member, do not count the silence from then: that survey may be old, and the member
  // may have been only paused until a moment ago.
  const wasReached = before?.answering.has(id) === true || before?.listening.has(id) === true;
  if (!isComparable || wasReached || earlier === undefined || changes.some((bytes) => bytes !== 0))
    return { type: "unknown", reason: "does not answer, and the observation has just begun" };
  return earlier.type === "silent" ? earlier : { type: "silent", sinceMs: before.endMs };
}

/**
 * Returns the leader's ID, if exactly one member claims to lead and its metrics show traffic from a majority. A real
 * leader hears from a majority, so otherwise these are not the counters that we expect.
 */
function findLeaderWithTraffic({ members, traffic }: Survey): bigint | undefined {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const [leader, rival] = [...traffic].filter(([, { isLeader }]) => isLeader);
  if (leader === undefined || rival !== undefined) return undefined;
  const [leaderId, { receivedBytes }] = leader;
  const heard = voters.filter(({ id }) => id === leaderId || (receivedBytes.get(id) ?? 0) > 0);
  return heard.length > voters.length / 2 ? leaderId : undefined;
}
