/** Turns a token into target groups for Prometheus' HTTP service discovery. No label may reveal the token. Pure. */
import { joinHostPort } from "#lib/host-port.ts";
import type { TokenCluster } from "../cluster.ts";
import { listCurrentMembers } from "../current-members.ts";
import { type ClientTarget, listClientTargets, sortObservedTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { toClientEntry } from "../follow/client-entries.ts";
import { listMembers } from "../follow/condition.ts";
import { SILENT_FAULT_MS } from "../follow/judge-observation.ts";
import { hashToken } from "../hash-token.ts";
import { getSignedMessages } from "../signed/stored-messages.ts";
import { assessCluster, type Watcher } from "./fleet.ts";

export interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/**
 * Returns a group for each started member, at the address that its client record has or would have. Unlike DNS, it keeps
 * learners, and members that are down, fail or have the other scheme, so that their `up` can fall to 0.
 * @param clientPort `--dns-client-port`, if it is set.
 * @param now Milliseconds since 1970.
 */
export function listTargetGroups(
  cluster: TokenCluster,
  clientPort: number | undefined,
  now: number,
  watcher: Watcher | undefined,
): readonly TargetGroup[] {
  const { state, fault, members = [] } = assessCluster(cluster, now, watcher) ?? {};
  // The addresses of a cluster that is long gone may belong to anybody.
  const reportedAt = getSignedMessages(cluster)?.reportedAt ?? 0;
  if (state !== "healthy" && fault === undefined && now - reportedAt >= SILENT_FAULT_MS) return [];
  return listAllTargets(cluster, clientPort).flatMap(({ id, endpoints: [endpoint] }) => {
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

function listAllTargets(cluster: TokenCluster, clientPort: number | undefined): readonly ClientTarget[] {
  const base = toPublishedCluster(cluster);
  if (cluster.kind === "signed") {
    const members = listCurrentMembers(cluster).map((member) =>
      Object.assign({}, member, { isLearner: false }),
    );
    return listClientTargets({ ...base, members }, clientPort);
  }
  const clients = listMembers(cluster)
    .filter(({ observed, condition }) => observed?.clientUrls.length && condition !== "stranger")
    .map((member) => toClientEntry(cluster, member));
  const { published, otherScheme } = sortObservedTargets({ ...base, clients }, clientPort);
  return [...published, ...otherScheme];
}
