/** The list of tokens, with its search and filters. */

import { html } from "hono/html";
import { type Cluster, isSealed } from "#discovery/rules/cluster.ts";
import { hasFoundingEnded, healthOf, wantedSizeOf } from "#discovery/rules/signed/current-members.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { printable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import type { Markup, PageContent } from "#wire/web/page.ts";
import { badge, banner } from "#wire/web/status.ts";
import { countText } from "../browser/activity-view.ts";
import { healthLabel } from "../browser/health-view.ts";
import { agoText } from "../browser/time-text.ts";
import { registeredCount } from "../status.ts";
import { problemOf } from "../token-summary.ts";
import type { Attention } from "./attention-scan.ts";
import { FILTERS, type Filter, type ListQuery } from "./select-tokens.ts";
import type { TokenLinks } from "./token-links.ts";

export interface ListView {
  /** The relative path to the service's root. */
  readonly root: string;
  readonly query: ListQuery;
  readonly links: TokenLinks;
  readonly counts: Readonly<Record<Filter, number>>;
  readonly clusters: readonly Cluster[];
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
const FILTER_NAMES = { all: "All", attention: "Needs attention", waiting: "Waiting", complete: "Complete" };

/** Returns the list's path and query, relative to the root. */
export function listPath({ filter, search, after }: ListQuery): string {
  const given = Object.entries({ filter: filter === "all" ? "" : filter, search, after });
  const query = new URLSearchParams(given.filter(([, value]) => value !== ""));
  return `admin/list${query.size === 0 ? "" : `?${query.toString()}`}`;
}

export function listPage(view: ListView): PageContent {
  const { root, query, counts, clusters, next, notice } = view;
  const href = (change: Partial<ListQuery>): string => root + listPath({ ...query, after: "", ...change });
  const title = "Tokens";
  if (counts.all === 0 && clusters.length === 0)
    return {
      title,
      main: html`<h1>${title}</h1>${notice}<div class="empty"><p>There are no tokens. Each new cluster appears here.</p><a class="button" href="${root}">Create a token</a></div>`,
    };
  // The counts ignore the search, so they would contradict its results.
  const count = (filter: Filter): Markup | "" =>
    query.search === "" ? html` <b>${countText(counts[filter])}</b>` : "";
  const tab = (filter: Filter): Markup =>
    html`<a href="${href({ filter })}"${filter === query.filter ? html` aria-current="true"` : ""}>${FILTER_NAMES[filter]}${count(filter)}</a>`;
  const nothing =
    query.filter === "attention" && query.search === ""
      ? "No cluster needs attention."
      : html`No token matches. <a href="${root}admin/list">Show all tokens</a>`;
  const main = html`<h1>${title}</h1>${notice}
<form class="finder" role="search" method="post" action="${root}admin/list"><input type="hidden" name="filter" value="${query.filter}"><label>Search by label, key name, address, domain, hash or URL<input type="search" name="search" value="${query.search}" maxlength="${SEARCH_LENGTH_MAX}" placeholder="payments key:team-a" autocomplete="off" autocapitalize="off" spellcheck="false"></label><button>Search</button></form>
<nav class="views" aria-label="Filters">${FILTERS.map(tab)}</nav>
${clusters.length === 0 ? html`<p class="empty">${next === undefined ? nothing : "Nothing was found in this part of the registry. The next page continues."}</p>` : tableOf(view)}
<p class="pager">${query.after === "" ? "" : html`<a href="${href({})}">First page</a>`}${next === undefined ? "" : html`<a rel="next" href="${href({ after: next })}">Next page</a>`}</p>`;
  return { title, main };
}

/** Renders the short list on the overview page. It is empty if no cluster needs attention. */
export function attentionSection(view: ListView): Markup | "" {
  const { root, query, counts, clusters, next, notice } = view;
  if (clusters.length === 0) return notice;
  const more = html`<p class="pager"><a href="${root}${listPath(query)}">Show all ${countText(counts.attention)}</a></p>`;
  return html`${notice}<section aria-labelledby="attention"><h2 id="attention">${FILTER_NAMES.attention}</h2>${tableOf(view)}${next === undefined ? "" : more}</section>`;
}

/** Renders a notice if the scan of a large registry is unfinished, old or truncated. */
export function renderScanNotice({ tokens, count, isReading, readAt }: Attention, now: number): Markup | "" {
  if (isReading) {
    const text = html`Some clusters that need attention may still be missing. <a href="">Reload</a>`;
    return banner("pending", "Reading the registry", text);
  }
  const notes = [
    ...(now - readAt < SCAN_AGE_MS_MIN ? [] : [html`The registry was read ${agoText(readAt, now)}. `]),
    ...(count === tokens.length
      ? []
      : [html`Only the ${countText(tokens.length)} most urgent clusters are listed; search to find others.`]),
  ];
  return notes.length === 0 ? "" : html`<p class="hint">${notes}</p>`;
}

export function statusBadge(cluster: Cluster, now: number): Markup {
  const kind = problemOf(cluster, now)?.kind;
  const health = healthOf(cluster, now);
  if (health !== undefined && (health.state !== "healthy" || kind === undefined))
    return badge(...healthLabel(health));
  if (kind === "fault") return badge("bad", "Problem");
  if (hasFoundingEnded(cluster, now)) return badge("warning", "Never formed");
  if (cluster.signed !== undefined) return badge("pending", "Waiting for founders");
  if (kind === "incomplete") return badge("warning", "Incomplete");
  return isSealed(cluster) ? badge("good", "Complete") : badge("pending", "Waiting");
}

function tableOf(view: ListView): Markup {
  return html`<table class="tokens"><thead><tr><th>Token</th><th>Status</th><th>Members</th><th>Created</th></tr></thead><tbody>${view.clusters.map((cluster) => renderRow(cluster, view))}</tbody></table>`;
}

function renderRow(cluster: Cluster, { root, now, links }: ListView): Markup {
  const { label, domain, createdBy, createdFrom } = cluster;
  const hash = tokenHash(cluster.token);
  const name = label ?? domain;
  const reason = truncate(problemOf(cluster, now)?.text ?? "", REASON_LENGTH_MAX);
  const { state, checkedAt } = healthOf(cluster, now) ?? {};
  const age =
    checkedAt === undefined || state === "silent"
      ? ""
      : html`${reason && ", "}checked ${agoText(checkedAt, now)}`;
  return html`<tr><td><a href="${root}admin/token?id=${links.createId(cluster)}">${name ?? hash}</a><small>${name === undefined ? "" : hash}</small></td><td>${statusBadge(cluster, now)}<small>${printable(reason)}${age}</small></td><td>${registeredCount(cluster)} of ${wantedSizeOf(cluster)}</td><td>${agoText(cluster.createdAt, now)}<small>${createdBy ?? createdFrom}</small></td></tr>`;
}
