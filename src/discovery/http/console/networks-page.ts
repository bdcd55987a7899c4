/** The networks that use the storage, and the deletion of their tokens in bulk after a preview. */
import { html } from "hono/html";
import { NETWORK_FILTERS, optional, PURGE_FILTERS } from "#discovery/rules/admin-parameters.ts";
import type { Caller } from "#discovery/rules/requests.ts";
import type { PurgeQuery } from "#discovery/rules/storage/purge.ts";
import { binarySize } from "#lib/bytes/binary-size.ts";
import { integer } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import {
  addPurgeCounts,
  NETWORKS_MAX,
  type PurgeCount,
  type StorageUse,
  selectNetworks,
  sumPurgeCounts,
} from "#wire/discovery/admin-api.ts";
import { seeOther } from "#wire/web/forms.ts";
import { type Markup, type PageContent, rootOf } from "#wire/web/page.ts";
import { banner } from "#wire/web/status.ts";
import { readParameters } from "../admin.ts";
import type { HttpContext, HttpHandler } from "../context.ts";
import { formOf, queryOf } from "../parameters.ts";
import type { HttpServices } from "../services.ts";

const ROWS_MAX = 50;
const FIELDS = {
  ...PURGE_FILTERS,
  ...NETWORK_FILTERS,
  "previewed-at": optional(integer("time of the preview", 0, 0, Number.MAX_SAFE_INTEGER)),
};

/** A GET shows the list, or with `preview` what a purge would delete. A POST deletes it. */
export function serveNetworks(
  services: HttpServices,
  respond: (c: HttpContext, content: PageContent) => Promise<Response>,
): HttpHandler {
  return async (c) => {
    const path = `${rootOf(c.req.url)}admin/networks`;
    if (c.req.method === "POST") {
      await purge(services, readQuery(services, await formOf(c)), c.get("caller"));
      return seeOther(`${path}?deleted`);
    }
    const given = queryOf(c);
    if (!given.has("preview"))
      return respond(c, renderList(services.discovery.describeStorage(ROWS_MAX), path, given.has("deleted")));
    const query = readQuery(services, given);
    return respond(c, renderPreview(query, await purge(services, query), path));
  };
}

/** A form also sends its empty fields, and one `network` field for each network. */
function readQuery({ discovery }: HttpServices, given: URLSearchParams): PurgeQuery {
  const filled = [...given].filter(([name, value]) => value !== "" && name !== "preview");
  const values = readParameters(FIELDS, new URLSearchParams(filled.filter(([name]) => name !== "network")));
  const named = filled
    .filter(([name]) => name === "network")
    .flatMap((field) => readParameters(FIELDS, new URLSearchParams([field])).network ?? []);
  const networks = named.length === 0 ? undefined : named;
  const { largerThan, minRejections } = values;
  return {
    networks:
      largerThan === undefined && minRejections === undefined
        ? networks
        : selectNetworks(discovery.describeStorage(NETWORKS_MAX), {
            among: networks,
            largerThan,
            minRejections,
          }),
    label: values.label,
    olderThanMs: values.olderThan,
    newerThanMs: values.newerThan,
    includesProtected: values.includeProtected,
    previewedAt: values.previewedAt ?? Math.ceil(discovery.now()),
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

function renderList(use: StorageUse, path: string, hasDeleted: boolean): PageContent {
  const title = "Networks";
  const rows = use.networks.map(({ network, bytes, rejections }) => [
    network.includes("/")
      ? html`<a href="${path}?preview&amp;network=${encodeURIComponent(network)}">${network}</a>`
      : network || "unknown",
    binarySize(bytes),
    rejections,
  ]);
  const main = html`<h1>${title}</h1>${hasDeleted ? banner("good", "Tokens deleted", html``) : ""}
<p>${binarySize(use.free_bytes)} of ${binarySize(use.limit_bytes)} are free. Rejections count what this front end has rejected since it started, because of the storage limit, the rate limit or the client limit.</p>
${rows.length === 0 ? html`<p class="empty">No network uses any storage.</p>` : renderTable(["Network", "Storage", "Rejections"], rows)}
<section><h2>Delete tokens in bulk</h2><form action="${path}" class="card fields"><input type="hidden" name="preview" value="true">
<label>Networks<span>Such as 203.0.113.0/24, with commas between them</span><input name="network" autocomplete="off" spellcheck="false"></label>
<label>Networks larger than<span>In KiB</span><input name="larger-than" type="number" min="0"></label>
<label>Networks with rejections<span>At least this many, such as 100</span><input name="min-rejections" type="number" min="1"></label>
<label>Label<input name="label" autocomplete="off" spellcheck="false"></label>
<label>Older than<span>Such as 2d</span><input name="older-than" autocomplete="off"></label>
<label>Newer than<span>Such as 90m</span><input name="newer-than" autocomplete="off"></label>
<button>Preview…</button></form></section>`;
  return { title, main };
}

function renderPreview(query: PurgeQuery, counts: readonly PurgeCount[], path: string): PageContent {
  const total = sumPurgeCounts(counts);
  const isEmpty = total.tokens + total.tombstones === 0;
  const title = isEmpty
    ? "Nothing to delete"
    : `Delete ${plural(total.tokens, "token")} and ${plural(total.tombstones, "tombstone")}?`;
  const fields = renderFields(query);
  const kept = html`A token is protected if it is new, is in the middle of a bootstrap, keeps reporting, owns a domain or was created with a key.
<form action="${path}" class="actions"><input type="hidden" name="preview" value="true">${fields}<input type="hidden" name="include-protected" value="true"><button>Preview with protected tokens…</button></form>`;
  const rows = counts
    .slice(0, ROWS_MAX)
    .map((it) => [it.network || "unknown", it.tokens, it.tombstones, binarySize(it.bytes)]);
  const main = html`<h1>${title}</h1>
${total.protected === 0 ? "" : banner("neutral", `${plural(total.protected, "protected token")} will be kept`, kept)}
${query.includesProtected ? banner("warning", "Protected tokens are included", html`Members that are still waiting will fail to start.`) : ""}
${isEmpty ? "" : html`<p>This frees ${binarySize(total.bytes)} in ${plural(counts.length, "network")}. The discovery URLs and DNS records stop working. You cannot undo this.</p>${renderTable(["Network", "Tokens", "Tombstones", "Storage"], rows)}`}
<form method="post" action="${path}" class="actions"><a href="${path}">Cancel</a>${isEmpty ? "" : html`${fields}<button class="danger">Delete tokens</button>`}</form>`;
  return { title, main };
}

/** The networks are named one by one, and the time is fixed, so that nothing that is added after the preview is deleted unseen. */
function renderFields({
  networks = [],
  label,
  olderThanMs,
  newerThanMs,
  includesProtected,
  previewedAt,
}: PurgeQuery): Markup {
  const fields = [
    ...networks.map((network) => ["network", network]),
    ["label", label],
    ["older-than", olderThanMs === undefined ? undefined : `${olderThanMs}ms`],
    ["newer-than", newerThanMs === undefined ? undefined : `${newerThanMs}ms`],
    ["include-protected", includesProtected ? "true" : undefined],
    ["previewed-at", previewedAt],
  ].filter(([, value]) => value !== undefined);
  return html`${fields.map(([name, value]) => html`<input type="hidden" name="${name}" value="${value}">`)}`;
}

function renderTable(
  heads: readonly string[],
  rows: readonly (readonly (Markup | string | number)[])[],
): Markup {
  return html`<table class="networks"><thead><tr>${heads.map((head) => html`<th>${head}</th>`)}</tr></thead><tbody>${rows.map((row) => html`<tr>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody></table>`;
}
