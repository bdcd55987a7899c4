/** The limits on what the registrations of one token may store. Pure. */

import { REPORTED_URLS_MAX } from "#discovery-api/signed/messages.ts";
import { type FoundingCluster } from "../cluster.ts";
import { rejectRequest } from "../rejection.ts";
import type { Rules } from "../rule-inputs.ts";

/**
 * The maximum number of registrations that a token records beyond its size. Further registrations fail with
 * too_many_members.
 */
export const EXTRAS_MAX = 1000;
/**
 * The maximum total length of a token's member values, enough for 1,000 members with two long host names each. Every
 * read returns all values, so without this limit a short request could produce megabytes.
 */
export const VALUES_LENGTH_MAX = 262_144;
/** @throws RefusedError too_many_members or value_malformed if the token cannot take another member with this value. */
export function checkLimits(
  rules: Rules,
  { members, size }: FoundingCluster,
  value: string,
  urlCount: number,
): void {
  if (members.length >= size + EXTRAS_MAX)
    rejectRequest(
      "too_many_members",
      `${members.length} members have registered for this cluster of ${size}, which is the limit`,
      { advice: "get a new token for a new cluster" },
    );
  const length = members.reduce((sum, member) => sum + member.value.length, value.length);
  if (length > VALUES_LENGTH_MAX)
    rejectRequest(
      "too_many_members",
      `the values of all members would be ${length} characters long, more than ${VALUES_LENGTH_MAX} for one token: give each member one short peer URL`,
    );
  // If a founder registered with more URLs before the service was public, the others must still be able to follow it.
  const urlsMax = Math.max(REPORTED_URLS_MAX, members[0]?.peerUrls.length ?? 0);
  if (rules.isPublic === true && urlCount > urlsMax)
    rejectRequest(
      "value_malformed",
      `the member has ${urlCount} peer URLs, and a public service accepts ${urlsMax}`,
      {
        advice: "list fewer in --initial-advertise-peer-urls",
      },
    );
}
