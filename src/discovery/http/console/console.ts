/** The routes of the console. Each page is a GET, and each change is a POST that redirects to a page. */

import { randomBytes } from "node:crypto";
import { Hono } from "hono";
import { csrf } from "hono/csrf";
import { html } from "hono/html";
import { HTTPException } from "hono/http-exception";
import { EXTENSION } from "#discovery/rules/admin-parameters.ts";
import type { Cluster } from "#discovery/rules/cluster.ts";
import { isHashedLabel } from "#discovery/rules/domain-name.ts";
import { extendCluster } from "#discovery/rules/extend-cluster.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { hideUrlSecrets } from "#lib/hide-secrets.ts";
import { errorPage, notFoundPage } from "#wire/web/error-page.ts";
import { seeOther } from "#wire/web/forms.ts";
import { banner } from "#wire/web/status.ts";
import { readParameters } from "../admin.ts";
import { type App, type HttpContext, type HttpEnv, type HttpHandler, requestLane } from "../context.ts";
import { plainFailure } from "../error-response.ts";
import { keyNamesOf, pathOf } from "../key-path.ts";
import { formOf, parametersOf, queryOf } from "../parameters.ts";
import type { HttpServices } from "../services.ts";
import { type Attention, AttentionScan } from "./attention-scan.ts";
import { page, root } from "./layout.ts";
import {
  attentionSection,
  type ListView,
  listPage,
  listPath,
  renderScanNotice,
  SEARCH_LENGTH_MAX,
} from "./list-page.ts";
import { serveNetworks } from "./networks-page.ts";
import { OverviewPage } from "./overview-page.ts";
import { FILTERS, type ListQuery, searchStore, selectAttention } from "./select-tokens.ts";
import { addSignIn } from "./sign-in.ts";
import { disabledPage } from "./sign-in-page.ts";
import { TokenLinks } from "./token-links.ts";
import { deletePage, extendPage, missingPage, tokenPage } from "./token-page.ts";

const PAGE_TOKENS = 25;
const OVERVIEW_TOKENS = 5;

/** Creates the console. Without `--admin-key` or a sign-in link, every path gets a 403 with instructions. */
export function createConsole(services: HttpServices): App {
  const { access, discovery, logger, options, urls } = services;
  const app = new Hono<HttpEnv>({ getPath: (request) => pathOf(request.url) });
  const keys = access.adminKeys ?? services.signInLink;
  if (keys === undefined) return app.all("*", (c) => page(c, disabledPage(root(c)), { status: 403 }));

  const scan = new AttentionScan(discovery, logger, { isPublic: options.publicHost !== undefined });
  // The key may be removed from its file during the request. A random secret then takes its place.
  const getLinks = (c: HttpContext): TokenLinks =>
    new TokenLinks(keys.digestsOf(c.get("caller").keyName ?? "")[0] ?? randomBytes(32));
  /** Wraps a handler that needs the token named in the URL. */
  const withToken =
    (respond: (c: HttpContext, cluster: Cluster, id: string) => Promise<Response>): HttpHandler =>
    async (c) => {
      const links = getLinks(c);
      const cluster = await links.find(queryOf(c).get("id") ?? "", discovery);
      if (cluster === undefined) return page(c, missingPage(root(c)), { status: 404 });
      return respond(c, cluster, links.createId(cluster));
    };

  app.onError((error, c) => failure(services, c, error));
  app.notFound((c) => page(c, notFoundPage(root(c)), { status: 404 }));
  // SameSite is not enough, because the hosts in the DNS zone may belong to the same site.
  app.use(
    csrf({
      origin: (origin, c) => [c.req.url, urls.baseOf(c)].some((url) => new URL(url).origin === origin),
    }),
  );
  addSignIn(app, services, keys);

  const overview = new OverviewPage(services);
  app.get("/admin", async (c) => {
    const query = { filter: "attention", search: "", after: "" } as const;
    const scanned = await scan.read();
    const own = { ...scanned, tokens: scanned.tokens.slice(0, scanned.ownCount), count: scanned.ownCount };
    const view = await listView(services, c, getLinks(c), own, query, OVERVIEW_TOKENS);
    const period = queryOf(c).get("period") === "month" ? "month" : "day";
    return page(c, await overview.render(root(c), period, scanned, attentionSection(view)));
  });
  app.get("/admin/sign-in", (c) => seeOther(`${root(c)}admin`));
  app.get("/admin/list", async (c) =>
    page(
      c,
      listPage(
        await listView(services, c, getLinks(c), await scan.read(), readListQuery(queryOf(c)), PAGE_TOKENS),
      ),
    ),
  );
  app.on(["GET", "POST"], "/admin/networks", serveNetworks(services, page));
  app.post("/admin/list", (c) => search(services, c, getLinks(c)));
  app.get(
    "/admin/token",
    withToken((c, cluster, id) => {
      const notice = queryOf(c).has("extended") ? banner("good", "Token extended", html``) : "";
      return page(c, tokenPage(cluster, id, root(c), notice, discovery.systemNow()));
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/extend",
    withToken(async (c, cluster, id) => {
      const given = (await parametersOf(c)).get("by") ?? "";
      const { by } = readParameters({ by: EXTENSION }, new URLSearchParams({ by: given }));
      const now = discovery.systemNow();
      if (c.req.method !== "POST")
        return page(
          c,
          extendPage(cluster, id, now, root(c), given, extendCluster(cluster, by, now).expiresAt),
        );
      await discovery.extend(cluster.token, by, c.get("caller"));
      return seeOther(`${root(c)}admin/token?id=${id}&extended`);
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/delete",
    withToken(async (c, cluster, id) => {
      if (c.req.method !== "POST") return page(c, deletePage(cluster, id, discovery.systemNow(), root(c)));
      await discovery.retire(cluster.token, c.get("caller"));
      return seeOther(`${root(c)}admin/list?deleted`);
    }),
  );
  return app;
}

async function listView(
  { discovery }: HttpServices,
  c: HttpContext,
  links: TokenLinks,
  attention: Attention,
  query: ListQuery,
  size: number,
): Promise<ListView> {
  const lane = requestLane(c);
  // A position that was encrypted for another admin key leads to the first page.
  const after = links.decrypt(query.after) ?? "";
  const usesScan = query.filter === "attention" && query.search === "";
  const { clusters, next } = usesScan
    ? await selectAttention(discovery, attention, after, size, lane)
    : await searchStore(discovery, { ...query, after }, size, lane);
  const { clusters: all, complete } = await discovery.stats();
  const counts = { all, attention: attention.count, waiting: all - complete, complete };
  const now = discovery.systemNow();
  const deleted = queryOf(c).has("deleted") ? banner("good", "Token deleted", html``) : "";
  const notice = html`${deleted}${usesScan ? renderScanNotice(attention, now) : ""}`;
  return { root: root(c), query, links, counts, clusters, next: next && links.encrypt(next), notice, now };
}

/** The search is a POST, so that a pasted token or discovery URL becomes a hash before it can reach a proxy's log. */
async function search({ discovery }: HttpServices, c: HttpContext, links: TokenLinks): Promise<Response> {
  const query = readListQuery(await formOf(c));
  const words: string[] = [];
  // Keep the secret of a pasted join URL out of the URL of the results page.
  const typed = hideUrlSecrets(query.search).match(/\S+/g) ?? [];
  for (const word of typed) {
    const [label = ""] = word.split(".");
    const path = /^https?:\/\/[^/]+\//.test(word)
      ? pathOf(word)
      : `/${word.replace(/^_etcd\//, "v2/keys/$&")}`;
    const named = isHashedLabel(label) ? await discovery.findByLabel(label) : keyNamesOf(path)?.[0];
    // Go straight to a single token: the index finds it at once, while a search for its hash reads the whole registry.
    const found = named !== undefined && typed.length === 1 ? await discovery.find(named.token) : undefined;
    if (found?.type === "live") return seeOther(`${root(c)}admin/token?id=${links.createId(found.cluster)}`);
    words.push(named === undefined ? word : tokenHash(named.token));
  }
  return seeOther(root(c) + listPath({ ...query, search: words.join(" ") }));
}

function readListQuery(parameters: URLSearchParams): ListQuery {
  return {
    filter: FILTERS.find((filter) => filter === parameters.get("filter")) ?? "all",
    search: (parameters.get("search") ?? "").trim().slice(0, SEARCH_LENGTH_MAX),
    after: parameters.get("after") ?? "",
  };
}

async function failure(services: HttpServices, c: HttpContext, error: Error): Promise<Response> {
  const response =
    error instanceof HTTPException
      ? new Response("the request came from another site; use the console's own form", { status: 403 })
      : plainFailure(services, c, error);
  const { status } = response;
  return page(c, errorPage(status, (await response.text()).trim(), root(c)), { status });
}
