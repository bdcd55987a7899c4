/** Turns a token into target groups for Prometheus' HTTP service discovery. No label may reveal the token. Pure. */
import { joinHostPort } from "#lib/host-port.ts";
import type { SignedCluster, TokenCluster } from "../cluster.ts";
import { hasReported, listCurrentMembers } from "../current-members.ts";
import { listClientTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { getObservedState } from "../follow/condition.ts";
import { type Followed, isFollowable } from "../follow/known-members.ts";
import { hashToken } from "../hash-token.ts";
import { findFault, SILENT_FAULT_MS } from "./fleet.ts";

export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * Returns a group for each started member, at the address that its client record has or would have. Unlike DNS, it keeps
 * learners, and members that are down, so that their `up` falls to 0.
 * @param clientPort `--dns-client-port`, if it is set.
 * @param now Milliseconds since 1970.
 */
export function listTargetGroups(
  cluster: TokenCluster,
  clientPort: number | undefined,
  now: number,
): readonly TargetGroup[] {
  if (!isScraped(cluster, now)) return [];
  const members =
    cluster.kind === "signed" ? listCurrentMembers(cluster) : (cluster.observation?.members ?? []);
  const voters = members.map((member) => Object.assign({}, member, { isLearner: false }));
  const published =
    cluster.kind === "signed"
      ? { ...toPublishedCluster(cluster), members: voters }
      : toPublishedCluster({
          ...cluster,
          observation: cluster.observation && { ...cluster.observation, members: voters, down: [] },
        });
  return listClientTargets(published, clientPort).flatMap(({ id, endpoints: [endpoint] }) => {
    const member = members.find((each) => each.id === id);
    if (endpoint === undefined || member === undefined) return [];
    const labels = {
      __scheme__: endpoint.scheme,
      token_hash: hashToken(cluster.token),
      token_label: cluster.settings.label ?? "",
      member: member.name,
      __meta_quorate_kind: cluster.kind,
      __meta_quorate_key: cluster.createdBy ?? "",
      __meta_quorate_member_id: id,
      __meta_quorate_role: member.isLearner ? "learner" : "member",
    };
    return { targets: [joinHostPort(endpoint.host, endpoint.port)], labels };
  });
}

/** The addresses of a cluster that is unobserved or long gone may belong to anybody. */
function isScraped(cluster: TokenCluster, now: number): cluster is Followed | SignedCluster {
  if (isFollowable(cluster))
    return getObservedState(cluster, now) === "healthy" || findFault(cluster, now) !== undefined;
  if (cluster.kind !== "signed" || !hasReported(cluster)) return false;
  return now - (cluster.signed.reportedAt ?? 0) < SILENT_FAULT_MS;
}
