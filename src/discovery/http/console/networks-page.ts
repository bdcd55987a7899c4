/** The page that lists the networks by their use of storage, and deletes their tokens in bulk after a preview. */

import { html } from "hono/html";
import { NETWORK_FILTERS, PURGE_FILTERS, TIME } from "#discovery/rules/admin/admin-parameters.ts";
import type { PurgeQuery } from "#discovery/rules/admin/purge.ts";
import { PERMANENT_DELETION_RISK, UNLABELLED_PURGE_RISK } from "#discovery/rules/lifetime.ts";
import type { Caller } from "#discovery/rules/requests.ts";
import {
  addPurgeCounts,
  NETWORKS_MAX,
  type PurgeCount,
  type StorageUse,
  selectNetworks,
  sumPurgeCounts,
} from "#discovery-api/messages/admin-api.ts";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { getErrorMessage, hasCode } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import { banner, formatMessageHtml, hiddenFields, type Markup, seeOther } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import type { HttpContext, HttpServices } from "../context.ts";
import {
  defineFromFlags,
  getFormParameters,
  getQueryParameters,
  parseParameters,
  trimFields,
} from "../parameters.ts";
import { getRootPath, serveConsolePage } from "./layout.ts";

const ROWS_MAX = 50;
const INPUTS = [
  { name: "network", label: "Networks", hint: "Such as 203.0.113.0/24, 198.51.100.0/24" },
  { name: "label", label: "Label", hint: "The whole label" },
  { name: "larger-than", label: "Networks larger than", hint: "Storage in KiB, such as 1024" },
  { name: "min-rejections", label: "Networks with rejections", hint: "At least this many, such as 100" },
  { name: "older-than", label: "Older than", hint: "Such as 2d" },
  { name: "newer-than", label: "Newer than", hint: "Such as 90m" },
] as const;
const FIELDS = defineFromFlags({
  ...PURGE_FILTERS,
  ...NETWORK_FILTERS,
  "previewed-at": TIME,
});

/** A GET shows the list, or with `preview` what a purge would delete. A POST deletes it. */
export async function serveNetworks(services: HttpServices, c: HttpContext): Promise<Response> {
  const path = `${getRootPath(c)}admin/networks`;
  if (c.req.method === "POST") {
    await purge(services, readQuery(services, getFormParameters(c)), c.get("caller"));
    return seeOther(`${path}?deleted`);
  }
  const given = trimFields(getQueryParameters(c));
  const list = (notice: Markup | ""): PageContent =>
    renderList(services.discovery.storage.describe(ROWS_MAX), path, given, notice);
  if (!given.has("preview"))
    return serveConsolePage(c, list(given.has("deleted") ? banner("good", "Tokens deleted", html``) : ""));
  try {
    const query = readQuery(services, given);
    return await serveConsolePage(c, renderPreview(query, await purge(services, query), path));
  } catch (error) {
    if (!hasCode(error, "bad_parameter")) throw error;
    const notice = banner("bad", "Check the filters", formatMessageHtml(getErrorMessage(error)));
    return serveConsolePage(c, list(notice), { status: 400 });
  }
}

/** Parses the filters of a purge. A form also sends its empty fields, and one `network` field for each network. */
function readQuery({ discovery }: HttpServices, given: URLSearchParams): PurgeQuery {
  const filled = [...given].filter(([name, value]) => value !== "" && name !== "preview");
  const values = parseParameters(FIELDS, new URLSearchParams(filled.filter(([name]) => name !== "network")));
  const named = filled
    .filter(([name]) => name === "network")
    .flatMap((field) => parseParameters(FIELDS, new URLSearchParams([field])).network ?? []);
  const networks = named.length === 0 ? undefined : named;
  const { "larger-than": largerThan, "min-rejections": minRejections } = values;
  return {
    networks:
      largerThan === undefined && minRejections === undefined
        ? networks
        : selectNetworks(discovery.storage.describe(NETWORKS_MAX), {
            among: networks,
            largerThan,
            minRejections,
          }),
    label: values.label,
    olderThanMs: values["older-than"],
    newerThanMs: values["newer-than"],
    includesProtected: values["include-protected"],
    previewedAt: values["previewed-at"] ?? Math.ceil(discovery.tokens.now()),
  };
}

async function purge({ discovery }: HttpServices, query: PurgeQuery, caller?: Caller): Promise<PurgeCount[]> {
  const counts = new Map<string, PurgeCount>();
  let cursor: string | undefined;
  do {
    const { networks, next } = await discovery.evictor.purge(query, cursor, caller);
    addPurgeCounts(counts, networks);
    cursor = next;
  } while (cursor !== undefined);
  return [...counts.values()].toSorted((a, b) => b.bytes - a.bytes);
}

/**
 * Renders the list of networks and the form.
 * @param given The values to fill into the form.
 */
function renderList(use: StorageUse, path: string, given: URLSearchParams, notice: Markup | ""): PageContent {
  const title = "Networks";
  const rows = use.networks.map(({ network, bytes, rejections }) => [
    network.includes("/")
      ? html`<a href="${path}?preview&amp;network=${encodeURIComponent(network)}">${network}</a>`
      : network || "unknown",
    formatBinarySize(bytes),
    rejections,
  ]);
  const table = html`${renderTable(["Network", "Storage", "Rejections"], rows)}
<p class="more">Choose a network to preview the deletion of its tokens. Rejections count what this front end has rejected since it started, because of the storage limit, the rate limit or the client limit.</p>`;
  const inputs = INPUTS.map(
    ({ name, label, hint }) =>
      html`<label>${label}<span>${hint}</span><input name="${name}" value="${given.get(name) ?? ""}" autocapitalize="off" spellcheck="false"></label>`,
  );
  const main = html`<h1>${title}</h1>${notice}
<p>${formatBinarySize(use.limit_bytes - use.free_bytes)} of ${formatBinarySize(use.limit_bytes)} used</p>
${use.counting ? banner("pending", "Still counting", html`This front end has not read all tokens yet, so these figures are too low.`) : ""}
${rows.length === 0 ? html`<p class="empty">No network uses any storage.</p>` : table}
<section><h2>Delete tokens in bulk</h2><p class="hint">A token must match every filter that you fill in. Nothing is deleted until you confirm the preview.</p>
<form action="${path}" class="card fields"><input type="hidden" name="preview" value="true"><div class="filters">${inputs}</div><button>Preview…</button></form></section>`;
  return { title, main };
}

function renderPreview(query: PurgeQuery, counts: readonly PurgeCount[], path: string): PageContent {
  const total = sumPurgeCounts(counts);
  const isEmpty = total.tokens + total.tombstones === 0;
  const tombstones = total.tombstones === 0 ? "" : ` and ${plural(total.tombstones, "tombstone")}`;
  const title = isEmpty ? "Nothing to delete" : `Delete ${plural(total.tokens, "token")}${tombstones}?`;
  const fields = renderFields(query);
  const kept = html`A token is protected if it is new, is in the middle of a bootstrap, keeps reporting, is permanent or was created with a key.
<form action="${path}" class="actions"><input type="hidden" name="preview" value="true">${fields}<input type="hidden" name="include-protected" value="true"><button class="secondary">Preview with protected tokens…</button></form>`;
  const rows = counts
    .slice(0, ROWS_MAX)
    .map((it) => [it.network || "unknown", it.tokens, formatBinarySize(it.bytes)]);
  const main = html`<h1>${title}</h1><p class="hint">${describeFilters(query)}</p>
${total.protected === 0 ? "" : banner("neutral", `${plural(total.protected, "protected token")} will be kept`, kept)}
${query.includesProtected ? banner("warning", "Protected tokens are included", html`Members that are still waiting will fail to start.`) : ""}
${total.tokens > 0 && query.label === undefined ? banner("warning", "These tokens may still be in use", formatMessageHtml(UNLABELLED_PURGE_RISK)) : ""}
${total.permanent ? banner("warning", `This includes ${plural(total.permanent, "permanent token")}`, formatMessageHtml(PERMANENT_DELETION_RISK)) : ""}
${isEmpty ? "" : html`<p>This frees ${formatBinarySize(total.bytes)} in ${plural(counts.length, "network")}. The discovery URLs and DNS records stop working. You cannot undo this.</p>${renderTable(["Network", "Tokens", "Storage"], rows)}`}
${total.tombstones === 0 ? "" : html`<p class="more">A tombstone is the record of a token that has expired or was deleted.</p>`}
<form method="post" action="${path}" class="actions"><a href="${path}">Cancel</a>${isEmpty ? "" : html`${fields}<button class="danger">Delete tokens</button>`}</form>`;
  return { title, main };
}

function describeFilters({ networks, label, olderThanMs, newerThanMs }: PurgeQuery): string {
  const filters = [
    networks && `from ${networks.length === 1 ? networks[0] : plural(networks.length, "network")}`,
    label && `with the label ${label}`,
    olderThanMs && `older than ${formatRoughDuration(olderThanMs, "short")}`,
    newerThanMs && `newer than ${formatRoughDuration(newerThanMs, "short")}`,
  ];
  return `Tokens ${filters.filter(Boolean).join(", ")}`;
}

/**
 * Renders the hidden fields that confirm a purge. They name each network and fix the time of the preview, so that
 * tokens created after the preview are not deleted.
 */
function renderFields({
  networks = [],
  label,
  olderThanMs,
  newerThanMs,
  includesProtected,
  previewedAt,
}: PurgeQuery): Markup {
  return hiddenFields([
    ...networks.map((network) => ["network", network] as const),
    ["label", label],
    ["older-than", olderThanMs === undefined ? undefined : `${olderThanMs}ms`],
    ["newer-than", newerThanMs === undefined ? undefined : `${newerThanMs}ms`],
    ["include-protected", includesProtected ? "true" : undefined],
    ["previewed-at", previewedAt],
  ]);
}

function renderTable(
  heads: readonly string[],
  rows: readonly (readonly (Markup | string | number)[])[],
): Markup {
  return html`<table class="networks"><thead><tr>${heads.map((head) => html`<th>${head}</th>`)}</tr></thead><tbody>${rows.map((row) => html`<tr>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody></table>`;
}
