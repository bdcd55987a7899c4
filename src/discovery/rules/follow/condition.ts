/** Says how a followed cluster and each of its members are, for everything that shows or counts them. Pure. */
import type { ObservedCondition, ObservedState } from "#discovery-api/messages/token-status.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";
import { type Observation, SEEN_STEP_MS } from "./observation.ts";

/** A cluster that is being watched renews `seenAt` every hour. After this long, nobody is watching it any more. */
export const STALE_MS = 3 * SEEN_STEP_MS;

/** Returns a member's condition as of the last look that was stored. */
export function getObservedCondition(
  observation: Observation | undefined,
  { observed, addresses }: KnownMember,
): ObservedCondition {
  if (observation === undefined) return "unknown";
  const { state, reached, down, foreign, absent } = observation;
  if (addresses.some((url) => foreign.includes(url))) return "stranger";
  if (observed === undefined && addresses.some((url) => absent.includes(url))) return "absent";
  if (observed?.clientUrls.length === 0) return "unstarted";
  const answered = addresses.filter((url) => reached.includes(url));
  if (answered.length === 0 || state === "locked" || state === "superseded") return "unknown";
  return answered.every((url) => down.includes(url)) ? "down" : "answers";
}

/** @param now Milliseconds since 1970. */
export function getObservedState(cluster: Followed, now: number): ObservedState {
  const { observation } = cluster;
  if (observation?.state === "superseded") return "superseded";
  if (observation?.seenAt === undefined || observation.state === "locked") return "unobserved";
  if (observation.state === "silent") return "silent";
  if (now - observation.seenAt > STALE_MS) return "unobserved";
  const isFaulty = (member: KnownMember): boolean => {
    const condition = getObservedCondition(observation, member);
    // A voter counts towards the majority before it starts, so the cluster already tolerates one failure less.
    return condition === "down" || condition === "stranger" || (condition === "unstarted" && member.isVoter);
  };
  return listKnownMembers(cluster).some(isFaulty) ? "degraded" : "healthy";
}
