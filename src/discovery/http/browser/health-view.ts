/** A reported cluster's health, for its own page and for the console. */

import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { getStoredReport } from "#discovery/rules/signed/stored-messages.ts";
import type { Finding, HealthCode } from "#discovery-api/health/finding.ts";
import type { Health } from "#discovery-api/signed/messages.ts";
import {
  findExpiry,
  getMemberCondition,
  type MemberCondition,
  type ReportedVerdict,
} from "#discovery-api/signed/reported-health.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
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
const OVERDUE: [Tone, string] = ["warning", "Overdue"];
const HARMFUL: readonly HealthCode[] = ["alarm_nospace", "alarm_corrupt", "lost_writes"];

/** Returns a verdict's colour and label. */
export function getHealthBadgeText(verdict: ReportedVerdict): [Tone, string] {
  const { state, findings } = verdict;
  const [tone, label] = isDoubtful(verdict) ? OVERDUE : STATES[state];
  return [state === "degraded" && isHarmful(findings) ? "bad" : tone, label];
}

export function isHarmful(findings: readonly Finding[]): boolean {
  return findings.some(({ code }) => HARMFUL.includes(code));
}

/** Whether the verdict says that the cluster serves, although the report that would confirm it is missing. */
function isDoubtful({ state, isRecent, isOverdue }: ReportedVerdict): boolean {
  return isRecent && isOverdue && (state === "healthy" || state === "degraded");
}

/** Returns the colour and the heading of the cluster's page. */
export function describeHealth(verdict: ReportedVerdict, now: number): [Tone, string] {
  const [tone, label] = getHealthBadgeText(verdict);
  if (!isDoubtful(verdict)) return [tone, `The cluster is ${label.toLowerCase()}`];
  const minutes = Math.floor((now - (verdict.checkedAt ?? now)) / 60_000);
  return [tone, `The cluster has not reported for ${minutes} minutes`];
}

/** Says when the cluster's health was last checked. */
export function renderReportAge(verdict: ReportedVerdict, now: number): Markup {
  const { state, checkedAt, findings } = verdict;
  if (state === "forming" && findings.length === 0) return html`The members are starting.`;
  if (checkedAt === undefined) return html`No member has reported the cluster&rsquo;s health.`;
  const age = renderTimeAgo(checkedAt, now);
  const doubt = "may be down, or unable to reach this service";
  if (isDoubtful(verdict)) return html`It was ${state} ${age}, but ${doubt}.`;
  return state === "silent" ? html`Last checked ${age}. The cluster ${doubt}.` : html`Checked ${age}.`;
}

/** Renders the state of the backups. The section is hidden until the cluster has reported its health. */
export function renderBackupSection(
  cluster: TokenCluster,
  verdict: ReportedVerdict,
  root: string,
  now: number,
): Markup {
  const { health, lastBackup } = getStoredReport(cluster) ?? {};
  if (health === undefined) return html`<section id="backups" hidden></section>`;
  // The only member that takes backups may be down, and then nobody reports that they have stopped.
  const isKnown = health.backups === "on" || verdict.state === "healthy";
  const isCurrent = isKnown && verdict.isRecent && !verdict.isOverdue;
  const [tone, label, text] = describeBackups(health, lastBackup !== undefined, isCurrent);
  const age = lastBackup === undefined ? "" : html` Last backup ${renderTimeAgo(lastBackup, now)}.`;
  return html`<section id="backups" aria-labelledby="backups-heading"><div class="heading"><h2 id="backups-heading">Backups</h2>${badge(tone, label)}</div><p>${text}${age} <a href="${root}docs/cluster/backup">About backups</a></p></section>`;
}

function describeBackups(
  { backups, backupFault }: Health,
  hasBackup: boolean,
  isCurrent: boolean,
): [tone: Tone, label: string, text: Markup | string] {
  if (backupFault !== undefined) return ["warning", "Failing", `At the last check, ${backupFault}.`];
  if (backups === "declined")
    return ["neutral", "Off", html`The members run with <code>--backup-to none</code>.`];
  if (backups === "unset")
    return ["warning", "Not set up", html`Set <code>--backup-to</code> on every machine.`];
  if (hasBackup) return isCurrent ? ["good", "Current", ""] : ["neutral", "Unknown", ""];
  if (backups === "on" && isCurrent) return ["pending", "Starting", "Waiting for the first backup."];
  return ["neutral", "Unknown", "No backup has been reported."];
}

/** Renders the cluster's problems. Silence is left out, because the page's heading already shows it. */
export function renderProblemsBanner(all: readonly Finding[], tone: Tone, root: string): Markup | "" {
  const problems = all.filter(({ code }) => code !== "cluster_silent");
  if (problems.length === 0) return "";
  const items = problems
    .slice(0, PROBLEMS_MAX)
    .map(
      ({ problem, advice }) =>
        html`<li>${toPrintable(truncate(problem.replace(/^the /, "The "), TEXT_LENGTH_MAX))}<br><span class="hint">Fix: ${formatMessageHtml(truncate(advice, TEXT_LENGTH_MAX))}</span></li>`,
    );
  const more =
    problems.length > items.length ? html`<li>And ${problems.length - items.length} more</li>` : "";
  return banner(
    tone,
    all[0]?.code === "cluster_silent" ? "Problems at the last report" : "This cluster needs attention",
    html`<ul>${items}${more}</ul><a href="${root}docs/cluster/monitor#findings">What these findings mean</a>`,
  );
}

/** Renders the details and the badge in a member's row. After a missed report, the members are shown as unknown. */
export function renderMemberHealth(cluster: TokenCluster, verdict: ReportedVerdict, id: string): Markup {
  const report = getStoredReport(cluster);
  const { name, isLearner } = report?.members.find((each) => each.id === id) ?? {};
  if (name === "") return badge("pending", "Not started");
  const { version, dbBytes, certificate } = report?.health?.members.find((each) => each.id === id) ?? {};
  const condition = isDoubtful(verdict) ? "unknown" : getMemberCondition(verdict, id);
  const expiry = findExpiry(certificate);
  const facts = [
    isLearner && condition !== "learner" && "Learner",
    version && `etcd ${version}`,
    dbBytes !== undefined && `${formatHumanBytes(dbBytes)} database`,
    expiry !== undefined && html`certificate until ${renderDate(expiry)}`,
  ].filter(Boolean);
  return html`${facts.length === 0 ? "" : html`<small class="hint">${facts.map((fact, at) => html`${at === 0 ? "" : " · "}${fact}`)}</small>`}${badge(...BADGES[condition])}`;
}
