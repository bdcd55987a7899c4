/** The routes of the console. Each page is a GET, and each change is a POST that redirects to a page. */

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
import { page, root } from "./layout.ts";
import {
  attentionSection,
  type ListView,
  listPage,
  listPath,
  readingBanner,
  SEARCH_LENGTH_MAX,
} from "./list-page.ts";
import { OverviewPage } from "./overview-page.ts";
import { addSignIn } from "./sign-in.ts";
import { disabledPage } from "./sign-in-page.ts";
import { type CatalogQuery, FILTERS, idOf, TokenCatalog } from "./token-catalog.ts";
import { deletePage, extendPage, missingPage, tokenPage } from "./token-page.ts";

const PAGE_TOKENS = 25;
const OVERVIEW_TOKENS = 5;

/** Without `--admin-key` or a sign-in link, every path gets a 403 with instructions. */
export function createConsole(services: HttpServices): App {
  const { access, discovery, logger, urls } = services;
  const app = new Hono<HttpEnv>({ getPath: (request) => pathOf(request.url) });
  const keys = access.adminKeys ?? services.signInLink;
  if (keys === undefined) return app.all("*", (c) => page(c, disabledPage(root(c)), { status: 403 }));

  let current: TokenCatalog | undefined;
  const catalog = (): TokenCatalog => {
    if (current?.isClosed !== false) current = new TokenCatalog(discovery, logger);
    return current;
  };
  /** Finds the token that the URL names. */
  const withToken =
    (respond: (c: HttpContext, cluster: Cluster) => Promise<Response>): HttpHandler =>
    async (c) => {
      const [tokens, id] = [catalog(), queryOf(c).get("id") ?? ""];
      const token = await tokens.tokenOf(id, requestLane(c));
      const found = token === undefined ? undefined : await discovery.find(token);
      if (found?.type === "live" && idOf(found.cluster) === id) return respond(c, found.cluster);
      if (found !== undefined || tokens.isComplete) return page(c, missingPage(root(c)), { status: 404 });
      const title = "Token not found yet";
      const main = html`<h1>${title}</h1>${readingBanner(tokens.counts.all)}`;
      return page(c, { title, main }, { status: 503 });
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
    const view = await listView(services, c, catalog(), query, OVERVIEW_TOKENS);
    const attention = {
      count: view.counts.attention,
      isComplete: catalog().isComplete,
      section: attentionSection(view),
    };
    const period = queryOf(c).get("period") === "month" ? "month" : "day";
    return page(c, await overview.render(root(c), period, attention));
  });
  app.get("/admin/sign-in", (c) => seeOther(`${root(c)}admin`));
  app.get("/admin/list", async (c) =>
    page(c, listPage(await listView(services, c, catalog(), catalogQuery(queryOf(c)), PAGE_TOKENS))),
  );
  app.post("/admin/list", (c) => search(services, c));
  app.get(
    "/admin/token",
    withToken((c, cluster) => {
      const notice = queryOf(c).has("extended") ? banner("good", "Token extended", html``) : "";
      return page(c, tokenPage(cluster, root(c), notice, discovery.systemNow()));
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/extend",
    withToken(async (c, cluster) => {
      const given = (await parametersOf(c)).get("by") ?? "";
      const { by } = readParameters({ by: EXTENSION }, new URLSearchParams({ by: given }));
      const now = discovery.systemNow();
      if (c.req.method !== "POST")
        return page(c, extendPage(cluster, now, root(c), given, extendCluster(cluster, by, now).expiresAt));
      await discovery.extend(cluster.token, by, c.get("caller"));
      return seeOther(`${root(c)}admin/token?id=${idOf(cluster)}&extended`);
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/delete",
    withToken(async (c, cluster) => {
      if (c.req.method !== "POST") return page(c, deletePage(cluster, discovery.systemNow(), root(c)));
      await discovery.retire(cluster.token, c.get("caller"));
      return seeOther(`${root(c)}admin/list?deleted`);
    }),
  );
  return app;
}

async function listView(
  { discovery }: HttpServices,
  c: HttpContext,
  catalog: TokenCatalog,
  query: CatalogQuery,
  size: number,
): Promise<ListView> {
  const lane = requestLane(c);
  const { tokens, next } = await catalog.page(query, size, lane);
  const { counts, isComplete } = catalog;
  const found = await Promise.all(tokens.map((token) => lane.nextTurn().then(() => discovery.find(token))));
  const clusters = found.flatMap((it) => (it.type === "live" ? [it.cluster] : []));
  const deleted = queryOf(c).has("deleted") ? banner("good", "Token deleted", html``) : "";
  const notice = html`${deleted}${isComplete ? "" : readingBanner(counts.all)}`;
  return { root: root(c), query, counts, clusters, next, notice, now: discovery.systemNow() };
}

/** The search is a POST, so that a pasted token or discovery URL becomes a hash before it can reach a proxy's log. */
async function search({ discovery }: HttpServices, c: HttpContext): Promise<Response> {
  const query = catalogQuery(await formOf(c));
  const words: string[] = [];
  // The secret of a pasted join URL must not get into the address of the results.
  for (const word of hideUrlSecrets(query.search).match(/\S+/g) ?? []) {
    const [label = ""] = word.split(".");
    const path = /^https?:\/\/[^/]+\//.test(word)
      ? pathOf(word)
      : `/${word.replace(/^_etcd\//, "v2/keys/$&")}`;
    const named = isHashedLabel(label) ? await discovery.findByLabel(label) : keyNamesOf(path)?.[0];
    words.push(named === undefined ? word : tokenHash(named.token));
  }
  return seeOther(root(c) + listPath({ ...query, search: words.join(" ") }));
}

function catalogQuery(parameters: URLSearchParams): CatalogQuery {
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
