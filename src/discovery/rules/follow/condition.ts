/** Says how a followed cluster and each of its members are, for everything that shows or counts them. Pure. */
import type { ObservedCondition, ObservedState } from "#discovery-api/messages/token-status.ts";
import { getAddressCondition } from "./address-condition.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";
import { type Observation, SEEN_STEP_MS } from "./observation.ts";

/** A cluster that is being watched renews `seenAt` every hour. After this long, nobody is watching it any more. */
export const STALE_MS = 3 * SEEN_STEP_MS;

/** Combines the conditions of a member's addresses, as of the last look that was stored. */
export function getObservedCondition(
  observation: Observation | undefined,
  { observed, addresses }: KnownMember,
): ObservedCondition {
  const peer = addresses.map((url) => getAddressCondition(observation, url));
  const client = (observed?.endpoints ?? []).map((url) => getAddressCondition(observation, url));
  if (peer.includes("stranger") || client.includes("stranger")) return "stranger";
  if (observed === undefined && peer.includes("absent")) return "absent";
  if (observed?.clientUrls.length === 0) return "unstarted";
  if (observation?.state === "locked" || observation?.state === "superseded") return "unknown";
  if (client.includes("answers")) return "answers";
  if (peer.includes("down") && !peer.includes("answers")) return "down";
  if (client.includes("failing")) return "failing";
  // The client port gives no evidence, so the peer port decides.
  return peer.includes("answers") ? "answers" : "unknown";
}

/** Whether a client endpoint of this member has been seen to serve. */
export function isChecked(observation: Observation | undefined, { observed }: KnownMember): boolean {
  return (observed?.endpoints ?? []).some((url) => getAddressCondition(observation, url) === "answers");
}

/** With `follow=false`, only a sync renews the observation. */
export function isFrozen({ settings, observation }: Followed): boolean {
  return settings.follow === false && observation?.isSynced !== true;
}

/** @param now Milliseconds since 1970. */
export function getObservedState(cluster: Followed, now: number): ObservedState {
  const { observation } = cluster;
  if (observation?.state === "superseded") return "superseded";
  if (observation?.seenAt === undefined || observation.state === "locked" || isFrozen(cluster))
    return "unobserved";
  if (observation.state === "silent") return "silent";
  if (now - observation.seenAt > STALE_MS) return "unobserved";
  const isFaulty = (member: KnownMember): boolean => {
    const condition = getObservedCondition(observation, member);
    if (condition === "answers" || condition === "absent") return false;
    // A voter counts towards the majority before it starts, so the cluster already tolerates one failure less.
    return member.isVoter || condition === "down" || condition === "stranger";
  };
  const hasUnasked = observation.unlistedVoterCount !== undefined;
  return hasUnasked || listKnownMembers(cluster).some(isFaulty) ? "degraded" : "healthy";
}
