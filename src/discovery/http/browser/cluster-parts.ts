/** The parts that the pages of open, DNS and signed tokens share. */

import { html } from "hono/html";
import {
  type FoundingCluster,
  getExpiry,
  isComplete,
  listRegisteredVoters,
  type TokenCluster,
  type TokenMember,
} from "#discovery/rules/cluster.ts";
import { buildInitialClusterValue, countVacancies } from "#discovery/rules/current-members.ts";
import type { ClientName } from "#discovery/rules/dns/dns-records.ts";
import { describeNeed, isExpiryProvisional } from "#discovery/rules/lifetime.ts";
import { listOpenRefusals } from "#discovery/rules/registration/refused-registrations.ts";
import type { Rules } from "#discovery/rules/rule-inputs.ts";
import { ONE_MACHINE_ONLY } from "#discovery/rules/warnings.ts";
import type { Finding } from "#discovery-api/health/finding.ts";
import type { RunningCluster } from "#discovery-api/messages/admin-api.ts";
import type { StatusObserved } from "#discovery-api/messages/token-status.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { truncate } from "#lib/truncate.ts";
import { badge, banner, copyable, formatMessageHtml, type Guide, type Markup } from "#net/web/components.ts";
import { sortByName } from "#net/web/sort-by-name.ts";
import { renderDigCommand } from "./command-sections.ts";
import { renderOpenRefusal, renderRefusal } from "./refusal-view.ts";
import { type CommandContext, isLocalService } from "./start-commands.ts";
import { renderDate, renderTimeAgo } from "./time-text.ts";

export interface ClusterPageData<C extends TokenCluster = TokenCluster> extends CommandContext {
  readonly rules: Rules;
  readonly warnings: readonly string[];
  readonly cluster: C;
  readonly observed: StatusObserved | undefined;
  readonly running: RunningCluster | undefined;
  readonly problems: readonly Finding[];
  /** Undefined if the service does not serve DNS. */
  readonly clientName: ClientName | undefined;
  /** The relative path to the service's root. */
  readonly root: string;
  /** Milliseconds since 1970. */
  readonly now: number;
}

/** The maximum number of rows per list. `?status` returns the complete data. */
const ROWS_MAX = 50;
/** The maximum number of characters of member text in one list. The row that exceeds it is the last one shown. */
const LIST_LENGTH_MAX = 4096;
/** The maximum length of one warning, one refusal or one member's URLs. Longer text is truncated. */
const TEXT_LENGTH_MAX = 600;
/** The maximum length of a reason in the list of recent refusals. `?status` returns the full text. */
const PAST_REASON_LENGTH_MAX = 300;
/** The maximum number of refusals in the banner. */
const REFUSALS_MAX = 3;

export const CLIENTS_GUIDE: Guide = [
  "Connect an application",
  "Endpoints and client libraries",
  "bootstrap/clients",
];

export function withLabel({ settings: { label } }: TokenCluster, detail: Markup | string): Markup | string {
  return label === undefined ? detail : html`<b>${label}</b> · ${detail}`;
}

export function renderCurrentMembers(
  members: readonly ReportedMember[],
  renderEnd: (member: ReportedMember) => Markup,
  shown = takeFitting(members, formatRowText),
): Markup {
  // A live update can add or remove a row while a form is open. Without IDs, that form could end up in another member's row.
  const rows = sortByName(shown).map(
    (member) =>
      html`<li class="here" id="member-${member.id}"><b>${member.name || "New member"}</b><span class="url">${formatPeerUrls(member)}</span>${renderEnd(member)}</li>`,
  );
  return html`<ol class="members">${rows}</ol>${renderMoreLink(members.length - shown.length)}`;
}

/** Returns the leading items that fit in one list. */
export function takeFitting<T>(items: readonly T[], getText: (item: T) => string): readonly T[] {
  let length = 0;
  return items.slice(0, ROWS_MAX).filter((item) => {
    if (length > LIST_LENGTH_MAX) return false;
    length += getText(item).length;
    return true;
  });
}

function formatPeerUrls(member: Pick<TokenMember, "peerUrls">): string {
  return truncate(member.peerUrls.join(" "), TEXT_LENGTH_MAX);
}

export function formatRowText(member: Pick<TokenMember, "name" | "peerUrls">): string {
  return member.name + formatPeerUrls(member);
}

/**
 * Renders a section. An empty section is hidden instead of omitted, so that a live update does not shift the other
 * sections.
 */
export function section(id: string, heading: string, content: Markup | undefined): Markup {
  if (content === undefined) return html`<section id="${id}" hidden></section>`;
  return html`<section id="${id}" aria-labelledby="${id}-heading"><h2 id="${id}-heading">${heading}</h2>${content}</section>`;
}

export function fold(id: string, summary: Markup | string, content: Markup | undefined): Markup | "" {
  return content === undefined
    ? ""
    : html`<details id="${id}"><summary>${summary}</summary>${content}</details>`;
}

export function renderMembers(cluster: FoundingCluster, now: number): Markup {
  const shown = sortByName(takeFitting(listRegisteredVoters(cluster), formatRowText));
  const missing = cluster.size - Math.min(cluster.members.length, cluster.size);
  const empty = Math.min(missing, ROWS_MAX - shown.length);
  return html`<ol class="members">${shown.map((member) => renderRow(member, now))}${Array.from(
    { length: empty },
    () =>
      html`<li class="missing"><span class="vacant">Not registered yet</span>${badge("pending", "Waiting")}</li>`,
  )}</ol>${renderMoreLink(cluster.size - shown.length - empty)}`;
}

export function renderRow(member: TokenMember, now: number, state = badge("good", "Registered")): Markup {
  const identity = html`<b>${member.name}</b><span class="url">${formatPeerUrls(member)}</span>`;
  return html`<li class="here">${identity}<span class="when">${renderTimeAgo(member.registeredAt, now)}</span>${state}</li>`;
}

export function renderMoreLink(count: number): Markup | "" {
  return count > 0 ? html`<p class="more">And ${count} more. <a href="?status">See all as JSON</a></p>` : "";
}

export function renderRefusals(view: ClusterPageData, isDone: boolean): Markup | "" {
  const { cluster, now } = view;
  const open = listOpenRefusals(cluster, now);
  if (open.length === 0) return "";
  const items = open
    .slice(0, REFUSALS_MAX)
    .map((refusal) => renderOpenRefusal(view, refusal, TEXT_LENGTH_MAX));
  return banner(
    isDone ? "warning" : "bad",
    `${plural(open.length, "registration")} rejected`,
    html`<ul>${items}</ul>${renderMoreLink(open.length - items.length)}`,
  );
}

export function renderRefusalHistory({ cluster, now }: ClusterPageData): Markup | "" {
  const items = cluster.refusals
    ?.toReversed()
    .map((refusal) => renderRefusal(refusal, now, PAST_REASON_LENGTH_MAX));
  return fold("refusals", "Recently rejected registrations", items && html`<ul>${items}</ul>`);
}

export function renderWarnings(view: ClusterPageData): Markup | "" {
  // Hide the warning about loopback URLs at a local service. Its users intend to use one machine, as the page's own
  // commands do.
  const warnings = view.warnings.filter((text) => !(isLocalService(view) && text.endsWith(ONE_MACHINE_ONLY)));
  if (warnings.length === 0) return "";
  const items = takeFitting(warnings, (warning) => warning).map(
    (warning) => html`<li>${formatMessageHtml(truncate(warning, TEXT_LENGTH_MAX))}</li>`,
  );
  return banner(
    "warning",
    plural(warnings.length, "warning"),
    html`<ul>${items}</ul>${renderMoreLink(warnings.length - items.length)}`,
  );
}

export function renderStaticMembers(cluster: TokenCluster): Markup | undefined {
  const members = buildInitialClusterValue(cluster);
  if (members === undefined) return undefined;
  if (members.length > LIST_LENGTH_MAX)
    return html`<p>The list is too long for this page. See <code>initial_cluster</code> in <a href="?status">the status</a>.</p>`;
  return html`<p>To start all members without discovery, pass this value to <code>--initial-cluster</code>.</p>${copyable(quoteForShell(members), "Copy the member list")}`;
}

/** Renders a fold whose summary says when the token expires, so that nobody has to open it for that. */
export function renderTokenFacts(view: ClusterPageData, aboutUrl: Markup | "" = ""): Markup | "" {
  const expiresAt = getExpiry(view.cluster);
  const end = expiresAt === undefined ? "never expire" : html`expire ${renderDate(expiresAt)}`;
  const facts = html`<p>${formatMessageHtml(describeNeed(view.rules, view.cluster))}</p>${aboutUrl}`;
  const condition = isExpiryProvisional(view.cluster) ? " unless the cluster is complete by then" : "";
  return fold("token", html`This token and its DNS names ${end}${condition}`, facts);
}

function stripQuery(url: string): string {
  return url.split("?", 1)[0] ?? url;
}

/** @param command Runs doctor on this token. */
export function renderTroubleshooting({ discoveryUrl, root }: ClusterPageData, command: string): Markup {
  return html`<p>On the member&rsquo;s machine, check that it reaches this service. The response lists rejected registrations.</p>
${copyable(`curl ${quoteForShell(`${stripQuery(discoveryUrl)}?status`)}`, "Copy the status command")}
<p>If quorate is installed there, run a full diagnosis.</p>
${copyable(command, "Copy the doctor command")}
<p>If the member logged an error, look it up in <a href="${root}docs/troubleshoot/etcd-errors">etcd&rsquo;s error messages</a>.</p>`;
}

export function renderDnsRecords(view: ClusterPageData): Markup | undefined {
  const { domain, records } = view;
  const services = records.flatMap((set) => (set.type === "SRV" ? [set] : []));
  const pending = isComplete(view.cluster)
    ? ""
    : html`<p class="hint">The <code>_etcd-server</code> records appear when all members have registered.</p>`;
  const origin =
    domain === undefined ? undefined : html`${copyable(domain, "Copy the DNS domain")}${pending}`;
  if (services.length === 0) return origin;
  // Short names come first, which puts a cluster's own domain before its generated names.
  services.sort((a, b) => a.name.length - b.name.length);
  return html`${origin}${renderDigCommand(view)}<dl class="records" tabindex="0">${services.map(
    ({ name, data }) =>
      html`<dt>${name}</dt>${takeFitting(data, ({ target }) => target).map(({ target, port }) => html`<dd>${target}:${port}</dd>`)}`,
  )}</dl>`;
}

export function describeRegistered(cluster: FoundingCluster): string {
  return `${cluster.size - countVacancies(cluster)} of ${plural(cluster.size, "member")} registered`;
}
