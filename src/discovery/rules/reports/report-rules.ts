/** Decides on reports and on new sizes. Like cluster-rules.ts, a rule returns the new cluster or throws a RefusedError. */

import { hash } from "node:crypto";
import { plural } from "#lib/plural.ts";
import { type Report, sameMembers } from "#wire/report/report.ts";
import { REPORT_KEY_PATH } from "#wire/report/report-key.ts";
import { type Cluster, isSealed, type Member, votersOf } from "../cluster.ts";
import { checkSize, type Rules } from "../cluster-rules.ts";
import { VALUE_LENGTH_MAX } from "../member-value.ts";
import { isLoopbackAddress, knownPeerUrls } from "../peer-url.ts";
import { refuse } from "../refusal.ts";
import type { Reporter } from "../requests.ts";
import { clusterIdOf, currentVoters } from "./current-members.ts";

/** An unchanged cluster reports this rarely, because every report raises the DNS serial. */
const REPORT_DUE_MS = 3_600_000;

/** Changes with every accepted report. A list that was read after the challenge is therefore not older than the stored one. */
export function challengeOf({ token, createdAt, wantedSize, report }: Cluster): string {
  return hash("sha256", JSON.stringify([token, createdAt, wantedSize, report?.count, report?.at]));
}

export function isReportDue({ report, expiresAt = Number.POSITIVE_INFINITY }: Cluster, now: number): boolean {
  if (report === undefined) return true;
  return Math.abs(now - report.at) >= Math.min(REPORT_DUE_MS, (expiresAt - report.at) / 2);
}

/**
 * Returns how many registrations a report or resize counts as, because it uses the disk and the log as they do. A due
 * report of the same members is free, so that a busy neighbour behind the same NAT cannot make a token expire.
 */
export function registrationsFor(before: Cluster, { report }: Cluster, now: number): number {
  if (report === undefined) return 1;
  const isRenewal =
    report !== before.report &&
    isReportDue(before, now) &&
    sameMembers(report.members, before.report?.members ?? []);
  return isRenewal ? 0 : Math.ceil(JSON.stringify(report).length / VALUE_LENGTH_MAX);
}

/**
 * @param report Its signature must have been verified with its own public key.
 * @throws RefusedError incomplete, report_unproven, report_stale, other_cluster, or an error of `resizeCluster`.
 */
export function acceptReport(
  rules: Rules,
  cluster: Cluster,
  report: Report,
  reporter: Reporter,
  now: number,
): Cluster {
  refuseIncomplete(cluster, "start the others first");
  if (report.challenge !== challengeOf(cluster))
    refuse("report_stale", "the report's challenge is out of date; read ?status and then the members again");
  refuseUnproven(cluster, report, reporter);
  if (report.takeOver !== true) refuseOtherCluster(cluster, report);
  const { publicKey, clusterId, members, size } = report;
  const count = (cluster.report?.count ?? 0) + 1;
  const after = {
    ...cluster,
    expiresAt: expiryAfterReport(rules, cluster, now),
    report: { publicKey, clusterId, members, count, at: now },
  };
  return size === undefined ? after : resizeCluster(rules, after, size);
}

/** @throws RefusedError incomplete, size_out_of_range, size_fixed. */
export function resizeCluster(rules: Rules, cluster: Cluster, size: number): Cluster {
  refuseIncomplete(cluster, "start the others first, or get a new token");
  checkSize(rules, size);
  const voters = currentVoters(cluster).length;
  if (size < voters)
    refuse(
      "size_fixed",
      `the cluster has ${plural(voters, "voting member")}, and a resize to ${size} does not remove any; remove ${voters - size} with ` +
        "`etcdctl member list` and `etcdctl member remove ID`, run `quorate discover --report --discovery URL`, and resize again",
    );
  return { ...cluster, wantedSize: size };
}

/** A report does not undo an extension. */
function expiryAfterReport(
  { reportTtlMs }: Rules,
  { domain, expiresAt = 0 }: Cluster,
  now: number,
): number | undefined {
  if (reportTtlMs === undefined || domain !== undefined) return undefined;
  return Math.max(expiresAt, now + Math.round(reportTtlMs));
}

function refuseIncomplete(cluster: Cluster, advice: string): void {
  if (isSealed(cluster)) return;
  refuse(
    "incomplete",
    `only ${cluster.members.length} of ${plural(cluster.size, "member")} registered; ${advice}`,
  );
}

function refuseUnproven(cluster: Cluster, { publicKey }: Report, reporter: Reporter): void {
  if (cluster.report?.publicKey === publicKey || reporter.owns(cluster)) return;
  if (cluster.report !== undefined)
    refuse(
      "report_unproven",
      `the report is not signed with this token's report key; restore ${REPORT_KEY_PATH}, or report with --take-over and the owner key or an admin key`,
    );
  if (!votersOf(cluster).some((founder) => isFounder(reporter, founder)))
    refuse(
      "report_unproven",
      `the first report must come from a founding member, but it came from ${reporter.from}; ` +
        "run `quorate discover --report` on a founder that registered from the address in its peer URL, " +
        "or once with the owner key or an admin key in --access-key-file",
    );
}

/** Strangers may share the address of a NAT gateway or proxy, so an address counts only if the founder also advertises it. */
function isFounder({ from, founderKey }: Reporter, founder: Member): boolean {
  if (founderKey !== undefined && founderKey === founder.founderKey) return true;
  if (founder.from !== from && founder.from !== "") return false;
  return knownPeerUrls(founder.peerUrls).some(
    ({ host, reach }) => host === from || (reach === "loopback" && isLoopbackAddress(from)),
  );
}

/** Guards against mistakes: wrong endpoints, or a copy of the cluster that was restored with its report key. */
function refuseOtherCluster(cluster: Cluster, report: Report): void {
  const expected = clusterIdOf(cluster);
  if (expected === undefined ? !includesFounder(cluster, report) : expected !== report.clusterId)
    refuse(
      "other_cluster",
      `the report is from cluster ${report.clusterId}, but the token belongs to ${expected ?? "other members"}; check the endpoints, or add --take-over after a restore`,
    );
  if (cluster.report !== undefined && cluster.report.publicKey !== report.publicKey)
    refuse("other_cluster", `${REPORT_KEY_PATH} has changed; add --take-over to use the new key`);
}

function includesFounder(cluster: Cluster, { members }: Report): boolean {
  const urls = new Set(members.flatMap(({ peerUrls }) => peerUrls));
  return votersOf(cluster).some(({ peerUrls }) => peerUrls.some((url) => urls.has(url)));
}
