/** The routes of the console. Each page is a GET, and each change is a POST that redirects to a page. */

import { Hono } from "hono";
import { csrf } from "hono/csrf";
import { html } from "hono/html";
import { HTTPException } from "hono/http-exception";
import { typedKey } from "#discovery/access/key-file.ts";
import { EXTENSION } from "#discovery/rules/admin-parameters.ts";
import type { Cluster } from "#discovery/rules/cluster.ts";
import { isHashedLabel } from "#discovery/rules/domain-name.ts";
import { extendCluster } from "#discovery/rules/extend-cluster.ts";
import { RetryLaterError } from "#discovery/rules/refusal.ts";
import { tokenHash } from "#discovery/rules/token-hash.ts";
import { hasCode } from "#lib/errors.ts";
import { hideUrlSecrets } from "#lib/hide-secrets.ts";
import { errorPage, notFoundPage } from "#wire/web/error-page.ts";
import { FORM_HEADERS, seeOther, signOutForm } from "#wire/web/forms.ts";
import { type Link, type Page, type PageContent, pageResponse, rootOf } from "#wire/web/page.ts";
import { banner } from "#wire/web/status.ts";
import { readParameters } from "../admin.ts";
import { overviewPage } from "../browser/overview-page.ts";
import { type App, type HttpContext, type HttpEnv, type HttpHandler, requestLane } from "../context.ts";
import { plainFailure } from "../error-response.ts";
import { keyNamesOf, pathOf } from "../key-path.ts";
import { formOf, parametersOf, queryOf } from "../parameters.ts";
import type { HttpServices } from "../services.ts";
import {
  attentionSection,
  type ListView,
  listPage,
  listPath,
  readingBanner,
  SEARCH_LENGTH_MAX,
} from "./list-page.ts";
import { endSession, signedInKey, startSession } from "./session.ts";
import { disabledPage, signInPage } from "./sign-in-page.ts";
import { type CatalogQuery, FILTERS, idOf, TokenCatalog } from "./token-catalog.ts";
import { deletePage, extendPage, missingPage, tokenPage } from "./token-page.ts";

const PAGE_TOKENS = 25;
const OVERVIEW_TOKENS = 5;
const LINKS: readonly Link[] = [
  ["Overview", "admin"],
  ["Tokens", "admin/list"],
  ["Documentation", "docs/"],
];
/** The pages to which a sign-in may return. */
const PLACE = /^admin\/(?:list|token)(?:\?[!-~]{0,2000})?$/;

/** Without `--admin-key`, every path gets a 403 with instructions. */
export function createConsole(services: HttpServices): App {
  const { access, clients, discovery, logger, urls } = services;
  const app = new Hono<HttpEnv>({ getPath: (request) => pathOf(request.url) });
  const keys = access.adminKeys;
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
  app.post("/admin/sign-in", signIn(services));
  app.post("/admin/sign-out", (c) => seeOther(`${root(c)}admin`, endSession(c.req.header("origin"))));
  app.use(async (c, next) => {
    const keyName = await signedInKey(c, keys);
    if (keyName === undefined)
      return page(c, signInPage(root(c), c.req.path.slice(1) + new URL(c.req.url).search), { status: 401 });
    c.set("caller", { from: clients.addressOf(c), keyName });
    return next();
  });

  app.get("/admin", async (c) => {
    const query = { filter: "attention", search: "", after: "" } as const;
    const attention = attentionSection(await listView(services, c, catalog(), query, OVERVIEW_TOKENS));
    const period = queryOf(c).get("period") === "month" ? "month" : "day";
    return page(c, await overviewPage(discovery, period, attention));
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

function signIn({ access, clients, logger }: HttpServices): HttpHandler {
  return async (c) => {
    const form = await formOf(c);
    const [from, key] = [clients.addressOf(c), typedKey(form.get("key"))];
    const place = PLACE.exec(form.get("place") ?? "")?.[0] ?? "admin";
    const refuse = (status: number, reason: string, headers = {}): Promise<Response> =>
      page(c, signInPage(root(c), place, reason), { status, headers });
    try {
      const { keyName = "" } = access.admin({ from, key });
      logger.info("signed in to the console", { "key-name": keyName, "remote-addr": from });
      return seeOther(root(c) + place, await startSession(c.req.header("origin"), keyName, key));
    } catch (error) {
      if (error instanceof RetryLaterError)
        return refuse(429, error.message, { "Retry-After": String(error.retryAfterSeconds) });
      if (!hasCode(error, "key_required")) throw error;
      return refuse(401, "this is not an admin key; copy one line of the key file");
    }
  };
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

function page(c: HttpContext, content: PageContent, more: Partial<Page> = {}): Promise<Response> {
  // The caller is absent before the sign-in, despite the type.
  const keyName = (c.get("caller") as HttpEnv["Variables"]["caller"] | undefined)?.keyName;
  return pageResponse({
    ...content,
    root: root(c),
    styles: ["page.css", "console.css"],
    here: c.req.path.slice(1),
    ...(keyName === undefined
      ? { links: LINKS.slice(-1) }
      : { links: LINKS, aside: signOutForm(keyName, `${root(c)}admin/sign-out`) }),
    ...more,
    headers: { ...FORM_HEADERS, ...more.headers },
  });
}

function root(c: HttpContext): string {
  return rootOf(c.req.url);
}
