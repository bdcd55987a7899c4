/** Builds `--initial-cluster` for a running cluster. Pure. */

import {
  buildInitialCluster,
  formatMemberValue,
  type InitialCluster,
} from "#client/registration/initial-cluster.ts";
import type { Member } from "#etcd/members/member.ts";
import { formatId } from "#wire/proto/member-id.ts";

/**
 * Names the other members by their IDs, because their names may be empty or duplicated. That works because etcd matches
 * them by peer URL.
 */
export function buildExistingCluster(
  members: readonly Pick<Member, "id" | "peerUrls">[],
  token: string,
  self?: Pick<Member, "id" | "name">,
): InitialCluster {
  const values = members.map(({ id, peerUrls }) =>
    formatMemberValue(id === self?.id ? self.name : formatId(id), peerUrls),
  );
  return buildInitialCluster(values, token);
}
