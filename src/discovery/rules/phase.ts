/**
 * The phases of a live token, which ../README.md shows in a diagram. A view looks the phase up in a table, instead of
 * working it out from the record's fields. Pure.
 */

import { isFault, judgeReport, type ReportedVerdict } from "#discovery-api/signed/reported-health.ts";
import { unreachable } from "#lib/assert.ts";
import { isComplete, type SignedCluster, type TokenCluster } from "./cluster.ts";
import { hasReported } from "./current-members.ts";
import { getStoredDescriptor, getStoredReport, listAnnouncements } from "./signed/stored-messages.ts";

export type Phase =
  /** An open token lacks founders. */
  | "waiting"
  /** An open token has all its founders, so later registrations become proxies. */
  | "complete"
  /** A DNS token has no other phase, because its owner lists the members. */
  | "listed"
  /** A signed token lacks founders. */
  | "founding"
  /** The time for a signed token's founders is over, and some are missing. */
  | "abandoned"
  /** A signed token has all its founders, or a machine has announced a fault, but the cluster has not reported. */
  | "unreported"
  /** A signed token describes its cluster as of the last report. */
  | "running";

/** @param now Milliseconds since 1970. */
export function getPhase(cluster: TokenCluster, now: number): Phase {
  switch (cluster.kind) {
    case "open":
      return isComplete(cluster) ? "complete" : "waiting";
    case "dns":
      return "listed";
    case "signed":
      return getSignedPhase(cluster, now);
    default:
      return unreachable(cluster);
  }
}

function getSignedPhase(cluster: SignedCluster, now: number): Phase {
  if (hasReported(cluster)) return "running";
  // A machine announced a fault, and then went silent without withdrawing it. That still needs attention, so expired
  // announcements count too.
  const hasFault = listAnnouncements(cluster, 0).some(isFault);
  if (isComplete(cluster) || hasFault) return "unreported";
  return now > (getStoredDescriptor(cluster)?.foundUntil ?? now) ? "abandoned" : "founding";
}

/**
 * Returns the health of a cluster in the phase `unreported` or `running`. In the other phases, the service knows none.
 * @param now Milliseconds since 1970.
 */
export function assessTokenHealth(cluster: TokenCluster, now: number): ReportedVerdict | undefined {
  const phase = getPhase(cluster, now);
  if (cluster.kind !== "signed" || (phase !== "unreported" && phase !== "running")) return undefined;
  const report = getStoredReport(cluster);
  const reportedAt = cluster.signed.reportedAt ?? 0;
  const announcements = listAnnouncements(cluster, now);
  return judgeReport({ report, reportedAt, completedAt: getFoundingEnd(cluster), announcements }, now);
}

/** Returns when the last founder registered, or undefined if some are missing or the cluster has reported since. */
export function getFoundingEnd(cluster: SignedCluster): number | undefined {
  if (hasReported(cluster) || !isComplete(cluster)) return undefined;
  return Math.max(...cluster.members.map(({ registeredAt }) => registeredAt));
}
