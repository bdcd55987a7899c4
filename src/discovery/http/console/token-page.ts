/** One token in the console, and the pages that confirm its extension and deletion. */

import { html } from "hono/html";
import { type Cluster, isSealed } from "#discovery/rules/cluster.ts";
import { currentMembers, healthOf, isFollowed } from "#discovery/rules/signed/current-members.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { formatProblem } from "#lib/errors.ts";
import { printable } from "#lib/terminal/printable.ts";
import { truncate } from "#lib/truncate.ts";
import type { Markup, PageContent } from "#wire/web/page.ts";
import { sortByName } from "#wire/web/sort-by-name.ts";
import { banner, sentence, verdict } from "#wire/web/status.ts";
import { renderAnnouncementList } from "../browser/announcement-list.ts";
import { ageText, memberHealth, problemsBanner } from "../browser/health-view.ts";
import { dateText } from "../browser/time-text.ts";
import { discoveryUrlOf } from "../key-path.ts";
import { summarizeMembers } from "../status.ts";
import { problemOf } from "../token-summary.ts";
import { listPath, statusBadge } from "./list-page.ts";

const EXTENSIONS = { "1d": "1 day", "7d": "7 days", "30d": "30 days", "365d": "1 year" };
/** The maximum number of members shown. The cluster's own page lists more. */
const MEMBERS_MAX = 9;
const URLS_LENGTH_MAX = 200;

/** @param now Milliseconds since 1970. */
export function tokenPage(
  cluster: Cluster,
  id: string,
  root: string,
  notice: Markup | "",
  now: number,
): PageContent {
  const { token, kind, createdAt, expiresAt, createdBy, createdFrom, domain } = cluster;
  const title = nameOf(cluster);
  const problem = problemOf(cluster, now);
  const health = healthOf(cluster, now);
  const isOwnFault = problem?.kind === "fault" && problem.text !== health?.problems[0]?.text;
  const related = (field: string, value: string | undefined): Markup | undefined =>
    value
      ? html`<a href="${root + listPath({ filter: "all", search: `${field}:${value}`, after: "" })}">${value}</a>`
      : undefined;
  const facts = Object.entries({
    Hash: tokenHash(token),
    Kind: kind === "minted" ? "open" : kind,
    Domain: domain,
    "Created with key": related("key", createdBy),
    "Created from": related("from", createdFrom),
    Created: dateText(createdAt),
    Expires: expiresAt === undefined ? "never" : dateText(expiresAt),
  }).filter(([, value]) => value !== undefined);
  const members = sortByName(currentMembers(cluster).slice(0, MEMBERS_MAX));
  const hidden = currentMembers(cluster).length - members.length;
  const announced = renderAnnouncementList(cluster, now);
  const clusterPage = root + discoveryUrlOf({ ...cluster, members: [] }, "").slice(1);
  const main = html`<nav class="crumbs" aria-label="Path"><a href="${root}admin/list">All tokens</a></nav>
<h1>${title}</h1><p>${statusBadge(cluster, now)} ${health ? ageText(cluster, health, now) : sentence(summarizeMembers(cluster, now))} <a href="${clusterPage}">Open the cluster&rsquo;s page</a></p>
${notice}${health && problemsBanner(health, root)}${isOwnFault ? banner("bad", "This cluster needs attention", sentence(printable(formatProblem({ problem: problem.text, advice: problem.advice })))) : ""}
<dl class="card pairs">${facts.map(([name, value]) => html`<div><dt>${name}</dt><dd>${value}</dd></div>`)}</dl>
${members.length === 0 ? "" : html`<section><h2>Members</h2><ol class="members brief">${members.map(({ id: member, name, peerUrls }) => html`<li><b>${printable(name) || "New member"}</b><span class="url">${printable(truncate(peerUrls.join(" "), URLS_LENGTH_MAX))}</span>${health && memberHealth(cluster, health, member)}</li>`)}</ol>${hidden > 0 ? html`<p class="more">and ${hidden} more</p>` : ""}</section>`}
${announced && html`<section><h2>Announced machines</h2>${announced}</section>`}
<div class="actions">${
    expiresAt === undefined
      ? ""
      : html`<form action="${root}admin/extend"><input type="hidden" name="id" value="${id}"><select name="by" aria-label="Time to add">${Object.entries(EXTENSIONS).map(([value, text]) => html`<option value="${value}"${value === "7d" ? " selected" : ""}>${text}</option>`)}</select><button>Extend…</button></form>`
  }<a class="button danger" href="${root}admin/delete?id=${id}">Delete…</a></div>`;
  return { title, main };
}

/**
 * Renders the page that confirms an extension.
 * @param by A duration such as `7d`.
 * @param until The new expiry, in milliseconds since 1970.
 */
export function extendPage(
  cluster: Cluster,
  id: string,
  now: number,
  root: string,
  by: string,
  until: number,
): PageContent {
  const text = html`The token will expire on <b>${dateText(until)}</b> instead of ${dateText(cluster.expiresAt ?? until)}.`;
  const submit = html`<input type="hidden" name="by" value="${by}"><button>Extend token</button>`;
  return confirmation("Extend", cluster, id, now, root, text, submit);
}

export function deletePage(cluster: Cluster, id: string, now: number, root: string): PageContent {
  const effect = isFollowed(cluster)
    ? "The cluster keeps running, but machines can no longer join it through this token."
    : isSealed(cluster)
      ? "A cluster that has formed keeps running."
      : "Members that are still waiting will fail to start.";
  const text = html`Its discovery URL and DNS records stop working. ${effect} You cannot undo this.`;
  return confirmation(
    "Delete",
    cluster,
    id,
    now,
    root,
    text,
    html`<button class="danger">Delete token</button>`,
  );
}

export function missingPage(root: string): PageContent {
  const title = "Token not found";
  return {
    title,
    main: html`${verdict("neutral", title, "It has expired or been deleted. A link to a custom token also works only with the admin key that made it.")}<p><a class="button" href="${root}admin/list">Show all tokens</a></p>`,
  };
}

function confirmation(
  verb: string,
  cluster: Cluster,
  id: string,
  now: number,
  root: string,
  text: Markup,
  submit: Markup,
): PageContent {
  const title = `${verb} ${nameOf(cluster)}?`;
  return {
    title,
    main: html`<div class="card dialog"><h1>${title}</h1><p class="hint"><code>${tokenHash(cluster.token)}</code> · ${summarizeMembers(cluster, now)}</p><p>${text}</p>
<form method="post" action="${root}admin/${verb.toLowerCase()}?id=${id}" class="actions"><a href="${root}admin/token?id=${id}">Cancel</a>${submit}</form></div>`,
  };
}

function nameOf({ label, domain, token }: Cluster): string {
  return label ?? domain ?? `Token ${tokenHash(token)}`;
}
