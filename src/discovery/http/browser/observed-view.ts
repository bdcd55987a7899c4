/** What has been seen of the cluster of an open token or a DNS token, for its own page and for the console. */

import { html } from "hono/html";
import { describeAnswers } from "#discovery/rules/admin/fleet.ts";
import type { Finding } from "#discovery-api/health/finding.ts";
import type { RunningCluster } from "#discovery-api/messages/admin-api.ts";
import { adviseOnWrongFounder } from "#discovery-api/messages/boot-advice.ts";
import type {
  ObservedCondition,
  ObservedState,
  StatusObserved,
  StatusObservedMember,
} from "#discovery-api/messages/token-status.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import { badge, banner, formatMessageHtml, type Markup, type Tone } from "#net/web/components.ts";
import { isHarmful } from "./health-view.ts";
import { renderTimeAgo } from "./time-text.ts";

/** Members choose their names, versions and URLs, so longer ones are truncated. */
const TEXT_LENGTH_MAX = 200;
const BANNERS_MAX = 3;
const BADGES: Readonly<Record<ObservedCondition, Parameters<typeof badge>>> = {
  answers: ["good", "Answers"],
  failing: ["bad", "Not serving"],
  down: ["bad", "Down"],
  stranger: ["bad", "Other cluster"],
  unstarted: ["pending", "Not started"],
  absent: ["warning", "Not a member"],
  unknown: ["neutral", "Unknown"],
};
const OBSERVED_STATES: Readonly<Record<ObservedState, [Tone, string]>> = {
  healthy: ["good", "Healthy"],
  degraded: ["warning", "Degraded"],
  silent: ["bad", "Silent"],
  superseded: ["neutral", "Superseded"],
  unobserved: ["neutral", "Unobserved"],
};

export function getObservedBadgeText(state: ObservedState, problems: readonly Finding[]): [Tone, string] {
  const [tone, label] = OBSERVED_STATES[state];
  if (state === "unobserved" && problems.length > 0) return ["warning", label];
  return [isHarmful(problems) ? "bad" : tone, label];
}

/** Returns a page's heading, or undefined if nothing is known about the cluster. */
export function describeObserved(
  running: RunningCluster,
  problems: readonly Finding[],
  now: number,
): [tone: Tone, title: string, detail: Markup] | undefined {
  const { state, answering, seen_at } = running;
  if (state === "unobserved" && seen_at === undefined) return undefined;
  const [tone, label] = getObservedBadgeText(state, problems);
  const title =
    state === "silent" && answering !== 0
      ? "The cluster has lost its majority"
      : `The cluster is ${label.toLowerCase()}`;
  const answers = describeAnswers(running) ?? "its members may have changed since it was last seen";
  const contact = html`Last contact: ${renderLastContact(running, now)}.`;
  return [tone, title, html`${formatMessageHtml(answers)} ${contact}`];
}

export function renderLastContact({ contact, seen_at }: RunningCluster, now: number): Markup | string {
  return contact ?? (seen_at === undefined ? "never" : renderTimeAgo(Date.parse(seen_at), now));
}

export function formatVersions({ versions }: RunningCluster): string {
  return versions.length === 0 ? "" : `etcd ${shorten(versions.join(", "))}`;
}

/** Says why the cluster is unobserved, and what to do. */
export function renderUnobservedBanner(observed: StatusObserved | undefined): Markup | "" {
  if (observed?.problem === undefined) return "";
  const title = "This service does not know whether the members are running";
  return banner("neutral", title, formatMessageHtml(observed.problem));
}

/**
 * Lists the founders of a running cluster that have never answered. A founder with a wrong peer URL can even join,
 * because it dials the others, but they can never send it a snapshot.
 */
export function listMissingFounders(
  observed: StatusObserved | undefined,
  founders: readonly { readonly id: string }[],
): readonly StatusObservedMember[] {
  if (observed?.state !== "healthy" && observed?.state !== "degraded") return [];
  const conditions = observed.source === "service" ? ["unstarted", "unknown"] : ["unstarted"];
  return observed.members
    .filter(({ id, condition }) => conditions.includes(condition) && founders.some((it) => it.id === id))
    .slice(0, BANNERS_MAX);
}

export function renderMissingFounder({ id = "", name, peer_urls, condition }: StatusObservedMember): Markup {
  const [fault, otherwise] =
    condition === "unstarted"
      ? ["has never started", "start it, and do what its log says"]
      : ["has joined, but has never answered this service", "check the firewall in between"];
  const advice = adviseOnWrongFounder(id)
    .split("`")
    .map((part, at) => (at % 2 === 0 ? part : html`<code>${part}</code>`));
  const text = html`If its peer URL ${shorten(peer_urls.join(" "))} is wrong, ${advice}. Otherwise, ${otherwise}.`;
  return banner("warning", `${shorten(name)} ${fault}`, text);
}

export function renderObservedRow(member: StatusObservedMember): Markup {
  const { name, peer_urls } = member;
  return html`<li><b>${shorten(name) || "New member"}</b><span class="url">${shorten(peer_urls.join(" "))}</span><small class="hint">${listFacts(member)}</small>${renderCondition(member)}</li>`;
}

/** For a row whose last column has buttons. */
export function renderObservedLine(member: StatusObservedMember): Markup {
  return html`<small class="hint">${renderCondition(member)} ${listFacts(member)}</small>`;
}

function renderCondition({ condition, leader, alarms }: StatusObservedMember): Markup {
  if (condition !== "answers") return badge(...BADGES[condition]);
  if (alarms !== undefined) return badge("bad", shorten(alarms.join(", ")));
  return leader ? badge("leader", "Leader") : badge(...BADGES[condition]);
}

function listFacts(member: StatusObservedMember): string {
  const { role, version, client_urls, db_bytes, checked, leader, alarms } = member;
  const facts = [
    leader && alarms !== undefined && "Leader",
    role === "learner" && "Learner",
    version && `etcd ${shorten(version)}`,
    db_bytes !== undefined && `${formatHumanBytes(db_bytes)} database`,
    client_urls.length > 0 &&
      `clients at ${shorten(client_urls.join(" "))}${checked === false ? " (unchecked)" : ""}`,
  ];
  return facts.filter(Boolean).join(" · ");
}

function shorten(text: string): string {
  return toPrintable(truncate(text, TEXT_LENGTH_MAX));
}
