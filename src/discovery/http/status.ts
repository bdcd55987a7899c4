/** A token's status for people and tools: `GET /TOKEN?status` or `Accept: application/vnd.quorate+json`. */

import { plural } from "#lib/plural.ts";
import type {
  StatusAnnouncement,
  StatusMember,
  StatusSigned,
  TokenStatus,
} from "#wire/discovery/token-status.ts";
import {
  conditionOf,
  findExpiry,
  type HealthVerdict,
  hasRecentCheck,
  nameHealth,
} from "#wire/signed/judge-health.ts";
import type { Announcement } from "#wire/signed/messages.ts";
import { type Cluster, isSealed, roleOf, stateOf, votersOf } from "../rules/cluster.ts";
import { formatRefusal } from "../rules/refused-registrations.ts";
import {
  clusterIdOf,
  currentVoters,
  hasFoundingEnded,
  healthOf,
  initialCluster,
  isFollowed,
  vacanciesOf,
  wantedSizeOf,
  withFinalIds,
} from "../rules/signed/current-members.ts";
import { descriptorOf, listAnnouncements, reportOf } from "../rules/signed/stored-messages.ts";
import { warningsOf } from "../rules/warnings.ts";
import type { HttpContext } from "./context.ts";
import type { HttpServices } from "./services.ts";
import { v2Response } from "./v2-error.ts";
import { warningHeader } from "./warning-header.ts";

export const STATUS_TYPE = "application/vnd.quorate+json";

/** Whether the request has `?status`, or accepts the status's media type. */
export function wantsStatus(c: HttpContext, parameters: URLSearchParams): boolean {
  return parameters.has("status") || (c.req.header("accept")?.includes(STATUS_TYPE) ?? false);
}

/** @param index The registry index at which `cluster` was read. */
export function answerStatus(services: HttpServices, cluster: Cluster, index: number): Response {
  const status = tokenStatus(services, cluster);
  const headers = { "Content-Type": STATUS_TYPE, Vary: "Accept", ...warningHeader(status.warnings) };
  return v2Response(200, `${JSON.stringify(status, undefined, 2)}\n`, index, headers);
}

/**
 * Builds a token's status, which the admin API also includes. scripts/reference/openapi/schemas.ts describes the
 * fields.
 */
export function tokenStatus({ options, discovery, dns }: HttpServices, cluster: Cluster): TokenStatus {
  // A declared member is not waiting until it has registered.
  const waiting = isSealed(cluster) ? [] : votersOf(cluster).filter((member) => member.from !== "");
  const health = healthOf(cluster, discovery.systemNow());
  return {
    state: stateOf(cluster),
    label: cluster.label,
    summary: summarizeMembers(cluster, discovery.systemNow()),
    size: wantedSizeOf(cluster),
    registered: registeredCount(cluster),
    missing: vacanciesOf(cluster),
    members: membersOf(cluster, health),
    waiting: waiting.map((member) => ({ name: member.name, since: isoTime(member.registeredAt) })),
    warnings: warningsOf(cluster),
    refusals: (cluster.refusals ?? []).map((refusal) => ({
      time: isoTime(refusal.time),
      name: refusal.name,
      address: refusal.address,
      reason: formatRefusal(refusal),
    })),
    initial_cluster: initialCluster(cluster),
    domain: dns?.domainOf(cluster) ?? cluster.domain,
    client_port: cluster.clientPort ?? options.dnsClientPort,
    created_at: isoTime(cluster.createdAt),
    expires_at: optionalTime(cluster.expiresAt),
    cluster_id: clusterIdOf(cluster),
    health: health && nameHealth(health),
    checked_at: optionalTime(health?.checkedAt),
    problems: health?.problems.map(({ text }) => text),
    last_backup_at: optionalTime(reportOf(cluster)?.lastBackup),
    announcements:
      cluster.signed && listAnnouncements(cluster, discovery.systemNow()).map(toStatusAnnouncement),
    signed: cluster.signed && signedOf(cluster),
  };
}

/** Counts the voting members of the last report, or else all registrations. */
export function registeredCount(cluster: Cluster): number {
  return (isFollowed(cluster) ? currentVoters(cluster) : cluster.members).length;
}

function membersOf(cluster: Cluster, health: HealthVerdict | undefined): StatusMember[] {
  const report = reportOf(cluster);
  if (report !== undefined)
    return report.members.map(({ id, name, peerUrls, clientUrls, isLearner }, rank) => {
      const checked = report.health?.members.find((each) => each.id === id);
      return {
        id,
        name,
        peer_urls: peerUrls,
        client_urls: clientUrls,
        rank,
        role: isLearner ? "learner" : "member",
        condition: health && hasRecentCheck(health) ? conditionOf(report, id) : "unknown",
        version: checked?.version,
        db_bytes: checked?.dbBytes,
        alarms: report.health?.alarms.flatMap(({ member, type }) => (member === id ? [type] : [])),
        certificate_expires_at: optionalTime(findExpiry(checked?.certificate)),
      };
    });
  return withFinalIds(cluster).members.map((member, rank) => ({
    id: member.id,
    name: member.name,
    peer_urls: member.peerUrls,
    rank,
    role: roleOf(cluster, rank),
    registered_at: isoTime(member.registeredAt),
    from: member.from || undefined,
  }));
}

function toStatusAnnouncement({
  name,
  peerUrls,
  agentPort,
  kind,
  reason,
  time,
}: Announcement): StatusAnnouncement {
  return { name, peer_urls: peerUrls, agent_port: agentPort, kind, reason, time: isoTime(time) };
}

function signedOf(cluster: Cluster): StatusSigned {
  const descriptor = descriptorOf(cluster);
  const report = reportOf(cluster);
  return {
    found_until: descriptor?.foundUntil ? isoTime(descriptor.foundUntil) : undefined,
    generation: report?.generation,
    sequence: report?.sequence,
    reported_at: optionalTime(cluster.signed?.reportedAt),
  };
}

function isoTime(ms: number): string {
  return new Date(ms).toISOString();
}

/** Formats milliseconds since 1970 as RFC 3339. */
export function optionalTime(ms: number | undefined): string | undefined {
  return ms === undefined ? undefined : isoTime(ms);
}

/** Returns a phrase such as `1 of 3 members registered`. @param now Milliseconds since 1970. */
export function summarizeMembers(cluster: Cluster, now: number): string {
  const members = currentVoters(cluster).length;
  // The word "complete" would contradict a vacancy or a degraded cluster.
  if (isFollowed(cluster))
    return `the cluster last reported ${members} of ${plural(wantedSizeOf(cluster), "member")}`;
  if (healthOf(cluster, 0) !== undefined)
    return `${members} of ${plural(cluster.size, "member")} registered, but the cluster has not reported`;
  if (hasFoundingEnded(cluster, now))
    return `the founding window has ended with ${members} of ${plural(cluster.size, "member")} registered`;
  if (cluster.signed !== undefined)
    return `waiting for founders: ${members} of ${plural(cluster.size, "member")} registered`;
  const proxies = cluster.members.length - members;
  const extra = proxies > 0 ? `, and ${plural(proxies, "proxy", "proxies")}` : "";
  return isSealed(cluster)
    ? `complete: all ${plural(cluster.size, "member")} registered${extra}`
    : `${members} of ${plural(cluster.size, "member")} registered`;
}
