/** Lists a followed cluster's members with their conditions. The client records and the judge both start from here. Pure. */
import type { ObservedCondition } from "#discovery-api/messages/token-status.ts";
import { getAddressCondition } from "./address-condition.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";
import { type Observation, SEEN_STEP_MS } from "./observation.ts";

/** A cluster that is being watched renews `seenAt` every hour. After this long, nobody is watching it any more. */
export const STALE_MS = 3 * SEEN_STEP_MS;

export interface ListedMember extends KnownMember {
  readonly condition: ObservedCondition;
}

export function listMembers(cluster: Followed): readonly ListedMember[] {
  return listKnownMembers(cluster).map((member) => {
    // DNS answers start here, and a spread would be slower.
    const { listed, observed, name, isVoter, addresses } = member;
    const condition = getObservedCondition(cluster.observation, member);
    return { listed, observed, name, isVoter, addresses, condition };
  });
}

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
