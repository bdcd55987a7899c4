/** One token in the console, and the pages that confirm its extension and deletion. */

import { html } from "hono/html";
import { assessCluster, describeAnswers, describeRunningCluster } from "#discovery/rules/admin/fleet.ts";
import {
  getExpiry,
  getObservation,
  isComplete,
  isCustom,
  isPermanent,
  listProxies,
  type TokenCluster,
} from "#discovery/rules/cluster.ts";
import { hasReported, listCurrentMembers } from "#discovery/rules/current-members.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { PERMANENT_DELETION_RISK } from "#discovery/rules/lifetime.ts";
import { assessTokenHealth } from "#discovery/rules/phase.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { formatProblem } from "#lib/errors.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import { banner, formatMessageHtml, hiddenFields, type Markup, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { sortByName } from "#net/web/sort-by-name.ts";
import { renderAnnouncementList } from "../browser/announcement-list.ts";
import {
  getHealthBadgeText,
  renderBackupSection,
  renderMemberHealth,
  renderProblemsBanner,
  renderReportAge,
} from "../browser/health-view.ts";
import {
  getObservedBadgeText,
  renderLastContact,
  renderObservedRow,
  renderUnobservedBanner,
} from "../browser/observed-view.ts";
import { renderDate } from "../browser/time-text.ts";
import type { HttpServices } from "../context.ts";
import { buildObservedStatus } from "../observed-status.ts";
import { getTokenPath } from "../paths.ts";
import { summarizeMembers } from "../status.ts";
import { findTokenProblem } from "../token-summary.ts";
import { findClusterName, formatListPath, renderStatusBadge } from "./list-page.ts";

const EXTENSIONS = { "1d": "1 day", "7d": "7 days", "30d": "30 days", "365d": "1 year" };
/** The maximum number of members shown. The cluster's own page lists more. */
const MEMBERS_MAX = 9;
const URLS_LENGTH_MAX = 200;

export function renderTokenPage(
  services: HttpServices,
  cluster: TokenCluster,
  id: string,
  root: string,
  notice: Markup | "",
): PageContent {
  const now = services.discovery.systemNow();
  const assessment = assessCluster(cluster, now, services.follower);
  const running = describeRunningCluster(cluster, assessment, now);
  const observed = buildObservedStatus(services, cluster, assessment);
  const { token, kind, createdAt, createdBy, createdFrom, settings } = cluster;
  const expiresAt = getExpiry(cluster);
  const title = getDisplayName(cluster);
  const problem = findTokenProblem(cluster, assessment, now);
  const health = assessTokenHealth(cluster, now);
  const { state = "unobserved", problems = [] } = assessment ?? {};
  const [tone] = health ? getHealthBadgeText(health) : getObservedBadgeText(state, problems);
  // The banner of problems leaves out rejections and silences. A report's age or an offer may already explain the latter.
  const isOwnFault =
    problem?.kind === "fault" &&
    observed?.offered_cluster_id === undefined &&
    (health === undefined
      ? problems.every(({ code }) => code === "cluster_silent")
      : problems.every(({ code }) => code === "vacancy"));
  const renderSearchLink = (field: string, value: string | undefined): Markup | undefined =>
    value
      ? html`<a href="${root + formatListPath({ filter: "all", search: `${field}:${value}`, after: "" })}">${value}</a>`
      : undefined;
  const facts = Object.entries({
    Hash: hashToken(token),
    Kind: isCustom(cluster) ? "custom" : { open: "open", dns: "DNS", signed: "signed" }[kind],
    Domain: settings.domain,
    "Created with key": renderSearchLink("key", createdBy),
    "Created from": renderSearchLink("from", createdFrom),
    Created: renderDate(createdAt),
    "Last contact": running && renderLastContact(running, now),
    Expires:
      expiresAt === undefined ? `never${isPermanent(cluster) ? " (permanent)" : ""}` : renderDate(expiresAt),
  }).filter(([, value]) => value !== undefined);
  const renderRow = ({
    id: member,
    name,
    peerUrls,
  }: Pick<ReportedMember, "id" | "name" | "peerUrls">): Markup =>
    html`<li><b>${toPrintable(name) || "New member"}</b><span class="url">${toPrintable(truncate(peerUrls.join(" "), URLS_LENGTH_MAX))}</span>${health && renderMemberHealth(cluster, health, member)}</li>`;
  const members =
    observed?.seen_at === undefined
      ? renderMachines("Members", listCurrentMembers(cluster), renderRow)
      : renderMachines("Members", observed.members, renderObservedRow);
  const announced = renderAnnouncementList(cluster, now);
  const clusterPage = root + getTokenPath(cluster).slice(1);
  const main = html`<nav class="crumbs" aria-label="Path"><a href="${root}admin/list">All tokens</a></nav>
<h1>${title}</h1><p>${renderStatusBadge(cluster, assessment, now)} ${health ? renderReportAge(health, now) : formatMessageHtml((running && describeAnswers(running)) ?? summarizeMembers(cluster, assessment, now))} <a href="${clusterPage}">Open the token&rsquo;s page</a></p>
${notice}${renderUnobservedBanner(observed)}${renderProblemsBanner(problems, tone, root)}${isOwnFault ? banner("bad", "This token needs attention", formatMessageHtml(toPrintable(formatProblem({ problem: problem.text, advice: problem.advice })))) : ""}
<dl class="card pairs">${facts.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>
${members}${health && renderBackupSection(cluster, health, root, now)}${renderMachines("Proxies", listProxies(cluster), renderRow)}
${announced && html`<section><h2>Announced machines</h2>${announced}</section>`}
<div class="actions">${
    expiresAt === undefined
      ? ""
      : html`<form action="${root}admin/extend">${hiddenFields(Object.entries({ id, from: Math.ceil(expiresAt) }))}<select name="by" aria-label="Time to add">${Object.entries(EXTENSIONS).map(([value, text]) => html`<option value="${value}"${value === "7d" ? " selected" : ""}>${text}</option>`)}</select><button>Extend…</button></form>`
  }<a class="button danger" href="${root}admin/delete?id=${id}">Delete…</a></div>`;
  return { title, main };
}

function renderMachines<T extends { readonly name: string }>(
  heading: string,
  all: readonly T[],
  renderRow: (machine: T) => Markup,
): Markup | "" {
  if (all.length === 0) return "";
  const rows = sortByName(all.slice(0, MEMBERS_MAX)).map(renderRow);
  const hidden = all.length - rows.length;
  return html`<section><h2>${heading}</h2><ol class="members brief">${rows}</ol>${hidden > 0 ? html`<p class="more">and ${hidden} more</p>` : ""}</section>`;
}

/**
 * Renders the page that confirms an extension.
 * @param fields The time to add, and the expiry that the token's page has shown.
 * @param until The new expiry, in milliseconds since 1970. Undefined if the token has completed since its page was shown.
 */
export function renderExtendPage(
  cluster: TokenCluster,
  id: string,
  summary: string,
  root: string,
  fields: URLSearchParams,
  until: number | undefined,
): PageContent {
  const present = getExpiry(cluster);
  let text = html`The token never expires, so this changes nothing.`;
  if (until !== undefined && present !== undefined)
    text =
      until > present
        ? html`The token will expire on <b>${renderDate(until)}</b> instead of ${renderDate(present)}.`
        : html`The token has already been extended until ${renderDate(present)}, so this changes nothing.`;
  const submit = html`${hiddenFields(fields)}<button>Extend token</button>`;
  return renderConfirmation("Extend", cluster, id, summary, root, text, submit);
}

/**
 * Offers to confirm the cluster that answers at the token's addresses, or says what has become of that.
 * @param submitted The ID that the visitor has just confirmed.
 */
export function renderOffer(
  cluster: TokenCluster,
  id: string,
  root: string,
  submitted: string | null,
): Markup | "" {
  const { clusterId, offeredId, confirmedId } = getObservation(cluster) ?? {};
  if (offeredId !== undefined && offeredId === confirmedId)
    return banner(
      "good",
      "Cluster confirmed",
      html`The client records will follow it once a look or a sync has seen it serve.`,
    );
  if (offeredId !== undefined)
    return banner(
      "warning",
      "Is this your cluster after a restore?",
      html`Cluster <code>${offeredId}</code> answers at this token&rsquo;s addresses, so clients are not sent there. If yours is gone, delete the token. <a href="${root}admin/confirm?id=${id}&amp;cluster=${offeredId}">Confirm…</a>`,
    );
  if (submitted === null) return "";
  return submitted === clusterId
    ? banner("good", "Cluster confirmed", html`The client records now follow it.`)
    : banner("warning", "That cluster no longer answers", html`The client records have not changed.`);
}

export function renderConfirmPage(
  cluster: TokenCluster,
  id: string,
  summary: string,
  root: string,
  clusterId: string,
): PageContent {
  const text = html`The token&rsquo;s clients will be sent to cluster <code>${clusterId}</code>. Only confirm it if it is this cluster after a restore or a rebuild, because clients would otherwise read and write somebody else&rsquo;s data. <code>etcdctl endpoint status -w fields</code> shows a cluster&rsquo;s ID, which is <code>${BigInt(`0x${clusterId}`).toString()}</code> in its decimal form.`;
  const submit = html`${hiddenFields([["cluster", clusterId]])}<button>Confirm cluster</button>`;
  return renderConfirmation(
    "Confirm",
    cluster,
    id,
    summary,
    root,
    text,
    submit,
    "Confirm the new cluster of",
  );
}

export function renderDeletePage(
  cluster: TokenCluster,
  id: string,
  summary: string,
  root: string,
): PageContent {
  const text = html`Its discovery URL and DNS records stop working. ${describeDeletion(cluster)} You cannot undo this.`;
  return renderConfirmation(
    "Delete",
    cluster,
    id,
    summary,
    root,
    text,
    html`<button class="danger">Delete token</button>`,
  );
}

function describeDeletion(cluster: TokenCluster): Markup | string {
  if (isPermanent(cluster))
    return html`<b>This token is permanent.</b> ${formatMessageHtml(PERMANENT_DELETION_RISK)}`;
  if (hasReported(cluster))
    return "The cluster keeps running, but machines can no longer join it through this token.";
  return isComplete(cluster)
    ? "A cluster that has formed from the discovery URL keeps running, but new proxies and clients that use DNS can no longer find it."
    : "Members that are still waiting will fail to start.";
}

export function renderTokenNotFoundPage(root: string): PageContent {
  const title = "Token not found";
  return {
    title,
    main: html`${verdict("neutral", title, "It has expired or been deleted. A link to a custom token also works only with the admin key that made it.")}<p><a class="button" href="${root}admin/list">Show all tokens</a></p>`,
  };
}

function renderConfirmation(
  verb: string,
  cluster: TokenCluster,
  id: string,
  summary: string,
  root: string,
  text: Markup,
  submit: Markup,
  heading = verb,
): PageContent {
  const title = `${heading} ${getDisplayName(cluster)}?`;
  return {
    title,
    main: html`<div class="card dialog"><h1>${title}</h1><p class="hint"><code>${hashToken(cluster.token)}</code> · ${summary}</p><p>${text}</p>
<form method="post" action="${root}admin/${verb.toLowerCase()}?id=${id}" class="actions"><a href="${root}admin/token?id=${id}">Cancel</a>${submit}</form></div>`,
  };
}

function getDisplayName(cluster: TokenCluster): string {
  return findClusterName(cluster) ?? `Token ${hashToken(cluster.token)}`;
}
