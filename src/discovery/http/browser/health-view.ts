/** A reported cluster's health, for its own page and for the console. */
import { html } from "hono/html";
import type { TokenCluster } from "#discovery/rules/cluster.ts";
import { getStoredReport } from "#discovery/rules/signed/stored-messages.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import {
  findExpiry,
  getMemberCondition,
  type HealthProblem,
  type HealthVerdict,
  hasRecentCheck,
  type MemberCondition,
} from "#wire/signed/assess-health.ts";
import type { Markup } from "#wire/web/page.ts";
import { badge, banner, type Tone } from "#wire/web/status.ts";
import { renderDate, renderTimeAgo } from "./time-text.ts";

/** The maximum number of problems in the banner. `?status` returns all of them. */
const PROBLEMS_MAX = 8;
const BADGES: Readonly<Record<MemberCondition, Parameters<typeof badge>>> = {
  leader: ["leader", "Leader"],
  follower: ["good", "Follower"],
  learner: ["pending", "Learner"],
  "no-leader": ["bad", "No leader"],
  unreachable: ["bad", "Unreachable"],
  unknown: ["neutral", "Unknown"],
};
const GUIDES: Readonly<Record<HealthProblem["kind"], string>> = {
  split: "lost-quorum",
  "lost-writes": "lost-quorum",
  "cannot-report": "monitor",
  agent: "monitor",
  silent: "monitor",
  quorum: "lost-quorum",
  alarm: "monitor",
  member: "replace",
  certificate: "monitor",
  backup: "backup",
  vacancy: "replace",
};

/** Returns a verdict's colour and label. Red (`bad`) means that the cluster rejects or loses writes. */
export function getHealthBadgeText({ state, problems }: HealthVerdict): [Tone, string] {
  if (state === "healthy") return ["good", "Healthy"];
  if (state === "silent") return ["warning", "Silent"];
  if (problems[0]?.kind === "split") return ["bad", "Split"];
  const isBad = problems.some(({ kind }) => kind === "quorum" || kind === "alarm" || kind === "lost-writes");
  return [isBad ? "bad" : "warning", "Degraded"];
}

/** Says when the cluster's health was last checked, and when it was last backed up. */
export function renderReportAge(
  cluster: TokenCluster,
  { state, checkedAt }: HealthVerdict,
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
export function renderProblemsBanner(verdict: HealthVerdict, root: string): Markup | "" {
  const problems = verdict.problems.filter(({ kind }) => kind !== "silent");
  const [worst] = problems;
  if (worst === undefined) return "";
  const items = problems
    .slice(0, PROBLEMS_MAX)
    .map(({ text }) => html`<li>${text.replace(/^(?:the|a(?= cert)|waiting) /, capitalize)}</li>`);
  const more =
    problems.length > items.length ? html`<li>And ${problems.length - items.length} more</li>` : "";
  return banner(
    getHealthBadgeText(verdict)[0],
    verdict.state === "silent" ? "Problems at the last report" : "This cluster needs attention",
    html`<ul>${items}${more}</ul><a href="${root}docs/cluster/${GUIDES[worst.kind]}">What to do</a>`,
  );
}

/** Renders the details and the badge in a member's row. The members of a silent cluster are shown as unknown. */
export function renderMemberHealth(cluster: TokenCluster, verdict: HealthVerdict, id: string): Markup {
  const report = getStoredReport(cluster);
  const { name, isLearner } = report?.members.find((each) => each.id === id) ?? {};
  if (name === "") return badge("pending", "Not started");
  const { version, dbBytes, certificate } = report?.health?.members.find((each) => each.id === id) ?? {};
  const condition =
    report === undefined || !hasRecentCheck(verdict) ? "unknown" : getMemberCondition(report, id);
  const expiry = findExpiry(certificate);
  const facts = [
    isLearner && condition !== "learner" && "Learner",
    version && `etcd ${version}`,
    dbBytes !== undefined && `${formatHumanBytes(dbBytes)} database`,
    expiry !== undefined && html`certificate until ${renderDate(expiry)}`,
  ].filter(Boolean);
  return html`${facts.length === 0 ? "" : html`<small class="hint">${facts.map((fact, at) => html`${at === 0 ? "" : " · "}${fact}`)}</small>`}${badge(...BADGES[condition])}`;
}

/**
 * Used only for a few known first words, because a problem can also start with a member's name, which must keep its
 * case.
 */
const capitalize = (word: string): string => word.charAt(0).toUpperCase() + word.slice(1);
