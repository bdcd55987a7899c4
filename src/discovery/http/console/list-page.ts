/** The list of tokens, with its search and filters. */

import { html } from "hono/html";
import { assessCluster, describeRunningCluster, type Watcher } from "#discovery/rules/admin/fleet.ts";
import { listProxies, type TokenCluster } from "#discovery/rules/cluster.ts";
import { getWantedSize, listCurrentVoters } from "#discovery/rules/current-members.ts";
import type { Assessment } from "#discovery/rules/follow/judge-observation.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { assessTokenHealth, getPhase, type Phase } from "#discovery/rules/phase.ts";
import { describeRoles } from "#discovery-api/messages/describe-roles.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import { badge, banner, type Markup, type Tone } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import { formatCount } from "../browser/activity-view.ts";
import { getHealthBadgeText } from "../browser/health-view.ts";
import { formatVersions, getObservedBadgeText, renderLastContact } from "../browser/observed-view.ts";
import { renderTimeAgo } from "../browser/time-text.ts";
import { countRegistered } from "../status.ts";
import { findTokenProblem } from "../token-summary.ts";
import { type AttentionResult, rankAttention } from "./attention-scan.ts";
import { FILTERS, type ListQuery, type TokenFilter } from "./select-tokens.ts";
import type { TokenLinks } from "./token-links.ts";

export interface ListView {
  /** The relative path to the service's root. */
  readonly root: string;
  readonly query: ListQuery;
  readonly links: TokenLinks;
  /** A filter has no number until all its tokens have been counted. */
  readonly counts: Readonly<Partial<Record<TokenFilter, number | undefined>>>;
  readonly watcher: Watcher | undefined;
  readonly clusters: readonly TokenCluster[];
  /** The `after` of the next page. Undefined on the last page. */
  readonly next: string | undefined;
  readonly notice: Markup | "";
  /** Milliseconds since 1970. */
  readonly now: number;
}

export const SEARCH_LENGTH_MAX = 400;
/** Longer reasons are truncated. The token's own page shows the whole reason. */
const REASON_LENGTH_MAX = 100;
/** The page mentions a scan's age only once the scan is this old. */
const SCAN_AGE_MS_MIN = 60_000;
/** A longer list of members' names is truncated. */
const NAMES_LENGTH_MAX = 60;
const OTHER_TOKENS_MAX = 10;
const FILTER_NAMES = {
  all: "All",
  attention: "Needs attention",
  waiting: "Waiting",
  complete: "Complete",
  healthy: "Healthy",
  degraded: "Degraded",
  silent: "Silent",
  superseded: "Superseded",
  unobserved: "Unobserved",
};
const NO_TOKENS = html`<p class="empty">There are no tokens yet.</p>`;

/** Returns the list's path and query, relative to the root. */
export function formatListPath({ filter, search, after }: ListQuery): string {
  const given = Object.entries({ filter: filter === "all" ? "" : filter, search, after });
  const query = new URLSearchParams(given.filter(([, value]) => value !== ""));
  return `admin/list${query.size === 0 ? "" : `?${query.toString()}`}`;
}

export function renderListPage(view: ListView): PageContent {
  const { root, query, counts, clusters, next, notice } = view;
  const href = (change: Partial<ListQuery>): string =>
    root + formatListPath({ ...query, after: "", ...change });
  const title = "Tokens";
  const heading = withNewTokenButton(html`<h1>${title}</h1>`, root);
  if (counts.all === 0 && clusters.length === 0)
    return {
      title,
      main: html`${heading}${notice}${NO_TOKENS}`,
    };
  // The counts ignore the search, so they would contradict its results.
  const count = (filter: TokenFilter): Markup | "" => {
    const known = query.search === "" ? counts[filter] : undefined;
    return known === undefined ? "" : html` <b>${formatCount(known)}</b>`;
  };
  const tab = (filter: TokenFilter): Markup =>
    html`<a href="${href({ filter })}"${filter === query.filter ? html` aria-current="true"` : ""}>${FILTER_NAMES[filter]}${count(filter)}</a>`;
  const nothing =
    query.filter === "attention" && query.search === ""
      ? "No token needs attention."
      : html`No token matches. <a href="${root}admin/list">Show all tokens</a>`;
  const main = html`${heading}${notice}
<form class="finder" role="search" method="post" action="${root}admin/list"><input type="hidden" name="filter" value="${query.filter}"><label>Search by label, member, address, key name, domain, hash, name or URL<input type="search" name="search" value="${query.search}" maxlength="${SEARCH_LENGTH_MAX}" placeholder="payments key:team-a" autocomplete="off" autocapitalize="off" spellcheck="false"></label><button>Search</button></form>
<nav class="views" aria-label="Filters">${FILTERS.map(tab)}</nav>
${counts.all === undefined ? html`<p class="hint">This front end is still counting its tokens, so the filters have no numbers yet.</p>` : ""}
${clusters.length === 0 ? html`<p class="empty">${next === undefined ? nothing : "Nothing was found in this part of the registry. The next page continues."}</p>` : renderTable(view)}
<p class="pager">${query.after === "" ? "" : html`<a href="${href({})}">First page</a>`}${next === undefined ? "" : html`<a rel="next" href="${href({ after: next })}">Next page</a>`}</p>`;
  return { title, main };
}

/** Renders the overview's short lists: the tokens that need attention, and then the newest of the others. */
export function renderTokensSection(attention: ListView, all: ListView): Markup {
  const { root, now } = all;
  const others = all.clusters
    .filter((it) => rankAttention(it, now, all.watcher) === undefined)
    .slice(0, OTHER_TOKENS_MAX);
  const subheading = attention.clusters.length === 0 ? "" : html`<h3>Other tokens</h3>`;
  const table = others.length === 0 ? "" : html`${subheading}${renderTable({ ...all, clusters: others })}`;
  const end =
    all.counts.all === 0
      ? NO_TOKENS
      : html`<p class="pager"><a href="${root}admin/list">Show all tokens</a></p>`;
  return html`<section aria-labelledby="tokens">${withNewTokenButton(html`<h2 id="tokens">Tokens</h2>`, root)}
${attention.notice}${renderAttentionList(attention)}${table}${end}</section>`;
}

function renderAttentionList(view: ListView): Markup | "" {
  const { root, query, counts, clusters, next } = view;
  if (clusters.length === 0) return "";
  const total = counts.attention === undefined ? "" : ` ${formatCount(counts.attention)}`;
  const more = html`<p class="pager"><a href="${root}${formatListPath(query)}">Show all${total}</a></p>`;
  return html`<h3>${FILTER_NAMES.attention}</h3>${renderTable(view)}${next === undefined ? "" : more}`;
}

/** The button leads to the home page, which has the form. */
function withNewTokenButton(heading: Markup, root: string): Markup {
  return html`<div class="heading">${heading}<a class="button" href="${root || "./"}">New token</a></div>`;
}

/** Returns a cluster's label, or else its domain, or else its members' names. */
export function findClusterName(cluster: TokenCluster): string | undefined {
  const names = listCurrentVoters(cluster).flatMap(({ name }) => name || []);
  const members = toPrintable(truncate(names.toSorted().join(", "), NAMES_LENGTH_MAX));
  return cluster.settings.label ?? cluster.settings.domain ?? (members || undefined);
}

/** Renders a notice if the scan of a large registry is unfinished, old or truncated. */
export function renderScanNotice(
  { tokens, count, isReading, readAt }: AttentionResult,
  now: number,
): Markup | "" {
  if (isReading) {
    const text = html`Some tokens that need attention may still be missing. <a href="">Reload</a>`;
    return banner("pending", "Reading the registry", text);
  }
  const notes = [
    ...(now - readAt < SCAN_AGE_MS_MIN ? [] : [html`The registry was read ${renderTimeAgo(readAt, now)}. `]),
    ...(count === tokens.length
      ? []
      : [html`Only the ${formatCount(tokens.length)} most urgent tokens are listed; search to find others.`]),
  ];
  return notes.length === 0 ? "" : html`<p class="hint">${notes}</p>`;
}

export function renderStatusBadge(
  cluster: TokenCluster,
  assessment: Assessment | undefined,
  now: number,
): Markup {
  const kind = findTokenProblem(cluster, assessment, now)?.kind;
  const health = assessTokenHealth(cluster, now);
  if (health !== undefined && (health.state !== "healthy" || kind === undefined))
    return badge(...getHealthBadgeText(health));
  const { state, problems = [], seenAt } = assessment ?? {};
  if (health === undefined && state !== undefined && (seenAt !== undefined || kind !== "fault")) {
    const [tone, label] = getObservedBadgeText(state, problems);
    return badge(state === "silent" && kind === undefined ? "neutral" : tone, label);
  }
  if (kind === "fault") return badge("bad", "Problem");
  const badges: Record<Phase, [Tone, string]> = {
    waiting: kind === "incomplete" ? ["warning", "Incomplete"] : ["pending", "Waiting"],
    complete: getObservedBadgeText("unobserved", []),
    listed: getObservedBadgeText("unobserved", []),
    founding: ["pending", "Waiting for founders"],
    abandoned: ["warning", "Never formed"],
    // An unhealthy cluster got its badge above. In these phases, we only get here if it is healthy but lacks a member.
    unreported: ["warning", "Incomplete"],
    running: ["warning", "Incomplete"],
  };
  return badge(...badges[getPhase(cluster, now)]);
}

function renderTable(view: ListView): Markup {
  return html`<table class="tokens"><thead><tr><th>Token</th><th>Status</th><th>Members</th><th>Last contact</th><th>Created</th></tr></thead><tbody>${view.clusters.map((cluster) => renderRow(cluster, view))}</tbody></table>`;
}

function renderRow(cluster: TokenCluster, { root, now, links, watcher }: ListView): Markup {
  const { createdBy, createdFrom } = cluster;
  const hash = hashToken(cluster.token);
  const name = findClusterName(cluster);
  const proxies = listProxies(cluster).length;
  const assessment = assessCluster(cluster, now, watcher);
  const running = describeRunningCluster(cluster, assessment, now);
  const members =
    running !== undefined && cluster.kind !== "signed"
      ? describeRoles(running.size, proxies)
      : `${countRegistered(cluster)} of ${getWantedSize(cluster)}`;
  const reason = truncate(findTokenProblem(cluster, assessment, now)?.text ?? "", REASON_LENGTH_MAX);
  return html`<tr><td><a href="${root}admin/token?id=${links.createId(cluster)}">${name ?? hash}</a><small>${name === undefined ? "" : hash}</small></td><td>${renderStatusBadge(cluster, assessment, now)}<small>${toPrintable(reason)}</small></td><td>${members}<small>${running && formatVersions(running)}</small></td><td>${running && renderLastContact(running, now)}</td><td>${renderTimeAgo(cluster.createdAt, now)}<small>${createdBy ?? createdFrom}</small></td></tr>`;
}
