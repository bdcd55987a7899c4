/** The part of a token's status that describes its running cluster. */
import type { StatusObserved, StatusObservedMember } from "#discovery-api/messages/token-status.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import { isChecked, listMembers } from "../rules/follow/condition.ts";
import { SYNC_ADVICE } from "../rules/follow/follow-warnings.ts";
import type { Assessment } from "../rules/follow/judge-observation.ts";
import { type Followed, isFollowable } from "../rules/follow/known-members.ts";
import type { HttpServices } from "./context.ts";

/** Returns undefined unless the token is a complete open token or a DNS token. */
export function buildObservedStatus(
  services: HttpServices,
  cluster: TokenCluster,
  assessment: Assessment | undefined,
): StatusObserved | undefined {
  if (assessment === undefined || !isFollowable(cluster)) return undefined;
  const { observation } = cluster;
  const { state, seenAt, answering } = assessment;
  // Only the service's own looks read Status.
  const current = answering === undefined || observation?.isSynced ? undefined : observation;
  const members = listMembers(cluster).map((member): StatusObservedMember => {
    const { listed, observed, name, isVoter, condition } = member;
    const isOutdated = state === "unobserved" && ["answers", "failing", "down"].includes(condition);
    const alarms = current?.alarms?.filter((it) => it.member === observed?.id).map(({ type }) => type);
    return {
      id: observed?.id ?? (cluster.kind === "open" ? listed?.id : undefined),
      name,
      peer_urls: observed?.peerUrls ?? listed?.peerUrls ?? [],
      client_urls: observed?.clientUrls ?? [],
      role: isVoter ? "member" : "learner",
      condition: isOutdated ? "unknown" : condition,
      version: observed?.version,
      checked: current && condition === "answers" && isVoter ? isChecked(current, member) : undefined,
      leader:
        (condition === "answers" && observed !== undefined && observed.id === current?.leaderId) || undefined,
      db_bytes:
        current && (condition === "answers" || condition === "failing") ? observed?.dbBytes : undefined,
      alarms: alarms?.length ? alarms : undefined,
    };
  });
  return {
    state,
    source: seenAt === undefined ? undefined : observation?.isSynced ? "sync" : "service",
    seen_at: seenAt === undefined ? undefined : new Date(seenAt).toISOString(),
    problem: state === "unobserved" ? explainUnobserved(services, cluster) : undefined,
    offered_cluster_id: observation?.offeredId,
    members,
  };
}

/** Says so if the service's last look at the token has failed through a fault of its own. */
export function listLookWarnings({ follower }: HttpServices, { token }: TokenCluster): readonly string[] {
  const failure = follower?.explainFailure(token);
  return failure === undefined ? [] : [failure];
}

/** It only names the service's own settings. Why an address has failed would tell a stranger about our network. */
function explainUnobserved({ follower }: HttpServices, cluster: Followed): string {
  if (cluster.observation?.isSynced) return `the last sync was hours ago; ${SYNC_ADVICE}, from a timer`;
  if (cluster.settings.follow === false)
    return `this token has follow=false; turn that back on with \`quorate token set URL --follow\`, or ${SYNC_ADVICE}`;
  if (follower === undefined)
    return `this service does not look at clusters; to follow this one, ${SYNC_ADVICE}`;
  if (!follower.mayLookAt(cluster))
    return `this service may not look at this cluster's network; ask its operator to set --follow, or ${SYNC_ADVICE}`;
  if (follower.explainFailure(cluster.token) !== undefined)
    return "the service has not seen this cluster, because of a failure of its own; see the token's warnings";
  return `the service has not seen this cluster; if its members are running, check their peer URLs with \`quorate doctor URL\`; if it runs with mutual peer TLS, behind a firewall or at other addresses, ${SYNC_ADVICE}`;
}
