/**
 * Records whether a founder has got the response to its registration. One that has may be running, so a complete token
 * does not let it register again. Pure.
 */

import {
  type FoundingCluster,
  isUnconfirmed,
  listRegisteredVoters,
  type MemberId,
  type OpenCluster,
  type TokenMember,
  type TokenRecord,
} from "../cluster.ts";

/**
 * Records that a v2 founder has watched its own key. etcd exits unless that watch succeeds, so from now on the founder
 * may have run, and a complete token rejects its registration.
 * @param waitIndex etcd watches from exactly the index of its registration. Any other watch confirms nothing.
 * @returns undefined if this is not the watch of a registered member for its own key.
 */
export function confirmFounder(
  cluster: TokenRecord | undefined,
  id: MemberId,
  waitIndex: number,
): { readonly cluster: OpenCluster; readonly member: TokenMember } | undefined {
  if (cluster?.kind !== "open") return undefined;
  const found = cluster.members.find((each) => each.id === id && each.createdIndex === waitIndex);
  if (found === undefined) return undefined;
  if (!isUnconfirmed(found)) return { cluster, member: found };
  const member = { ...found, answered: true };
  return { cluster: replaceMember(cluster, found, member), member };
}

/**
 * Records that the response to a v3 registration was lost, so that the member may register again even after the cluster is
 * complete. A proxy may always register again, so nothing is recorded for it.
 * @param createdIndex Identifies the registration. A later registration with the same ID is not affected.
 * @returns undefined if nothing changes.
 */
export function markResponseLost(
  cluster: TokenRecord | undefined,
  id: MemberId,
  createdIndex: number,
): OpenCluster | undefined {
  if (cluster?.kind !== "open") return undefined;
  const member = listRegisteredVoters(cluster).find(
    (candidate) => candidate.id === id && candidate.createdIndex === createdIndex && candidate.answered,
  );
  return member && replaceMember(cluster, member, { ...member, answered: false });
}

/** The inverse of `markResponseLost`. */
export function markResponseSent(
  cluster: TokenRecord | undefined,
  id: MemberId,
  createdIndex: number,
): OpenCluster | undefined {
  if (cluster?.kind !== "open") return undefined;
  const member = cluster.members.find((each) => each.id === id && each.createdIndex === createdIndex);
  return member?.answered === false
    ? replaceMember(cluster, member, { ...member, answered: true })
    : undefined;
}

export function replaceMember<C extends FoundingCluster>(
  cluster: C,
  before: TokenMember,
  after: TokenMember,
): C {
  return { ...cluster, members: cluster.members.map((old) => (old === before ? after : old)) };
}
