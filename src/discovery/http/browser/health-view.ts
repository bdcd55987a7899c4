/** A reported cluster's health, for its own page and for the console. */

import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { getStoredReport } from "#discovery/rules/signed/stored-messages.ts";
import type { HealthCode } from "#discovery-api/health/finding.ts";
import {
  findExpiry,
  getMemberCondition,
  listErrors,
  type MemberCondition,
  type ReportedVerdict,
} from "#discovery-api/signed/reported-health.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { truncate } from "#lib/truncate.ts";
import { badge, banner, formatMessageHtml, type Markup, type Tone } from "#net/web/components.ts";
import { renderDate, renderTimeAgo } from "./time-text.ts";

/** The maximum number of problems in the banner. `?status` returns all of them. */
const PROBLEMS_MAX = 8;
/** A finding may name every member, so longer texts are truncated. */
const TEXT_LENGTH_MAX = 500;
const BADGES: Readonly<Record<MemberCondition, Parameters<typeof badge>>> = {
  leader: ["leader", "Leader"],
  follower: ["good", "Follower"],
  learner: ["pending", "Learner"],
  starting: ["pending", "Starting"],
  stuck: ["bad", "Stuck"],
  "no-leader": ["bad", "No quorum"],
  failed: ["bad", "Failed"],
  unreachable: ["bad", "Unreachable"],
  unknown: ["neutral", "Unknown"],
};
/** Red (`bad`) means that the cluster rejects or loses writes. */
const STATES: Readonly<Record<ReportedVerdict["state"], [Tone, string]>> = {
  forming: ["pending", "Forming"],
  healthy: ["good", "Healthy"],
  degraded: ["warning", "Degraded"],
  down: ["bad", "Down"],
  split: ["bad", "Split"],
  silent: ["warning", "Silent"],
};
const HARMFUL: readonly HealthCode[] = ["alarm_nospace", "alarm_corrupt", "lost_writes"];

/** Returns a verdict's colour and label. */
export function getHealthBadgeText({ state, findings }: ReportedVerdict): [Tone, string] {
  const [tone, label] = STATES[state];
  const isHarmful = state === "degraded" && findings.some(({ code }) => HARMFUL.includes(code));
  return [isHarmful ? "bad" : tone, label];
}

/** Says when the cluster's health was last checked, and when it was last backed up. */
export function renderReportAge(
  cluster: TokenCluster,
  { state, checkedAt }: ReportedVerdict,
  now: number,
): Markup {
  const { lastBackup } = getStoredReport(cluster) ?? {};
  const backup =
    lastBackup === undefined ? "No backup reported." : html`Last backup ${renderTimeAgo(lastBackup, now)}.`;
  if (checkedAt === undefined) return html`No member has reported the cluster&rsquo;s health.`;
  return state === "silent"
    ? html`Last checked ${renderTimeAgo(checkedAt, now)}. The cluster may be down, or unable to reach this service. ${backup}`
    : html`Checked ${renderTimeAgo(checkedAt, now)}. ${backup}`;
}

/** Renders the cluster's problems. Silence is left out, because the page's heading already shows it. */
export function renderProblemsBanner(verdict: ReportedVerdict, root: string): Markup | "" {
  const problems = listErrors(verdict).filter(({ code }) => code !== "cluster_silent");
  if (problems.length === 0) return "";
  const items = problems
    .slice(0, PROBLEMS_MAX)
    .map(
      ({ problem, advice }) =>
        html`<li>${truncate(problem.replace(/^the /, "The "), TEXT_LENGTH_MAX)}<br><span class="hint">Fix: ${formatMessageHtml(truncate(advice, TEXT_LENGTH_MAX))}</span></li>`,
    );
  const more =
    problems.length > items.length ? html`<li>And ${problems.length - items.length} more</li>` : "";
  return banner(
    getHealthBadgeText(verdict)[0],
    verdict.state === "silent" ? "Problems at the last report" : "This cluster needs attention",
    html`<ul>${items}${more}</ul><a href="${root}docs/cluster/monitor#findings">What these findings mean</a>`,
  );
}

/** Renders the details and the badge in a member's row. The members of a silent cluster are shown as unknown. */
export function renderMemberHealth(cluster: TokenCluster, verdict: ReportedVerdict, id: string): Markup {
  const report = getStoredReport(cluster);
  const { name, isLearner } = report?.members.find((each) => each.id === id) ?? {};
  if (name === "") return badge("pending", "Not started");
  const { version, dbBytes, certificate } = report?.health?.members.find((each) => each.id === id) ?? {};
  const condition = getMemberCondition(verdict, id);
  const expiry = findExpiry(certificate);
  const facts = [
    isLearner && condition !== "learner" && "Learner",
    version && `etcd ${version}`,
    dbBytes !== undefined && `${formatHumanBytes(dbBytes)} database`,
    expiry !== undefined && html`certificate until ${renderDate(expiry)}`,
  ].filter(Boolean);
  return html`${facts.length === 0 ? "" : html`<small class="hint">${facts.map((fact, at) => html`${at === 0 ? "" : " · "}${fact}`)}</small>`}${badge(...BADGES[condition])}`;
}
