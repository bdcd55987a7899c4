/** The routes of the console. Each page is a GET, and each change is a POST that redirects to a page. */

import { randomBytes } from "node:crypto";
import { Hono } from "hono";
import { csrf } from "hono/csrf";
import { html } from "hono/html";
import { HTTPException } from "hono/http-exception";
import type { StoreStats } from "#discovery/registry/store.ts";
import { EXTENSION, TIME } from "#discovery/rules/admin/admin-parameters.ts";
import { assessCluster } from "#discovery/rules/admin/fleet.ts";
import { getExpiry, getObservation, type Token, type TokenCluster } from "#discovery/rules/cluster.ts";
import { isHashedLabel } from "#discovery/rules/dns/domain-name.ts";
import { isGuessable } from "#discovery/rules/guessable-key.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import { extendCluster } from "#discovery/rules/lifetime.ts";
import type { Discovery } from "#discovery/service/service.ts";
import { hasCode } from "#lib/errors.ts";
import { hideUrlSecrets } from "#lib/hide-secrets.ts";
import { banner, seeOther } from "#net/web/components.ts";
import { errorPage, notFoundPage } from "#net/web/page.ts";
import {
  type App,
  type HttpContext,
  type HttpEnv,
  type HttpHandler,
  type HttpServices,
  isOwnOrigin,
} from "../context.ts";
import { toV2Rejection } from "../error-response.ts";
import { defineFromFlags, getAllParameters, getQueryParameters, parseParameters } from "../parameters.ts";
import { decodePath, isTokenPath, KEYS_ROOT, parseUrlPath } from "../paths.ts";
import { summarizeMembers } from "../status.ts";
import { type AttentionResult, AttentionScan, SCAN_LIMITS } from "./attention-scan.ts";
import { getRootPath, serveConsolePage } from "./layout.ts";
import {
  formatListPath,
  type ListView,
  renderListPage,
  renderScanNotice,
  renderTokensSection,
  SEARCH_LENGTH_MAX,
} from "./list-page.ts";
import { serveNetworks } from "./networks-page.ts";
import { OverviewPage } from "./overview-page.ts";
import { FILTERS, type ListQuery, searchStore, selectAttention } from "./select-tokens.ts";
import { addSignIn, renderDisabledPage } from "./sign-in.ts";
import { TokenLinks } from "./token-links.ts";
import {
  renderConfirmPage,
  renderDeletePage,
  renderExtendPage,
  renderOffer,
  renderTokenNotFoundPage,
  renderTokenPage,
} from "./token-page.ts";

const PAGE_TOKENS = 25;
const OVERVIEW_TOKENS = 5;
const EXTEND_FORM = defineFromFlags({ by: EXTENSION, from: TIME });

/** Creates the console. Without an admin key or a sign-in link, every path gets a 403 with instructions. */
export function createConsole(services: HttpServices): App {
  const { access, discovery, logger, options, urls } = services;
  const app = new Hono<HttpEnv>({ getPath: (request) => parseUrlPath(request.url) });
  const keys = services.signInLink ?? access.adminKeys;
  if (keys === undefined)
    return app.all("*", (c) => serveConsolePage(c, renderDisabledPage(getRootPath(c)), { status: 403 }));

  const scan = new AttentionScan(discovery, logger, { isPublic: options.publicHost !== undefined });
  // Links are encrypted with the caller's key. If that key is removed from its file during the request, a random secret
  // takes its place.
  const getLinks = (c: HttpContext): TokenLinks =>
    new TokenLinks(keys.listKeyDigests(c.get("caller").keyName ?? "")[0] ?? randomBytes(32));
  const summarize = (cluster: TokenCluster, now = discovery.systemNow()): string =>
    summarizeMembers(cluster, assessCluster(cluster, now, services.follower), now);
  /** Wraps a handler that needs the token named in the URL. */
  const withToken =
    (respond: (c: HttpContext, cluster: TokenCluster, id: string) => Promise<Response>): HttpHandler =>
    async (c) => {
      const links = getLinks(c);
      const cluster = await links.find(getQueryParameters(c).get("id") ?? "", discovery);
      if (cluster === undefined || cluster === "gone")
        return serveConsolePage(c, renderTokenNotFoundPage(getRootPath(c)), { status: 404 });
      return respond(c, cluster, links.createId(cluster));
    };

  app.onError((error, c) => serveErrorPage(services, c, error));
  app.notFound((c) => serveConsolePage(c, notFoundPage(getRootPath(c)), { status: 404 }));
  // SameSite is not enough, because the hosts in the DNS zone may belong to the same site.
  app.use(csrf({ origin: (origin, c) => isOwnOrigin(urls, c, origin) }));
  addSignIn(app, services, keys);

  const overview = new OverviewPage(services);
  app.get("/admin", async (c) => {
    const query = { filter: "attention", search: "", after: "" } as const;
    const scanned = await scan.read();
    const own = { ...scanned, tokens: scanned.tokens.slice(0, scanned.ownCount), count: scanned.ownCount };
    const view = await loadListView(services, c, getLinks(c), own, query, OVERVIEW_TOKENS);
    const all = await loadListView(services, c, getLinks(c), own, { ...query, filter: "all" }, PAGE_TOKENS);
    const tokens = renderTokensSection(view, all);
    const period = getQueryParameters(c).get("period") === "month" ? "month" : "day";
    return serveConsolePage(c, await overview.render(getRootPath(c), period, scanned, tokens));
  });
  app.get("/admin/sign-in", (c) => seeOther(`${getRootPath(c)}admin`));
  app.get("/admin/list", async (c) => {
    const query = readListQuery(getQueryParameters(c));
    // The other lists only need the scan for the count on the "Needs attention" tab. In a large registry, we omit that count.
    const stats = await readStats(discovery);
    const isSmall = stats !== undefined && stats.clusters < SCAN_LIMITS.stepTokens;
    const attention = isSmall || usesScan(query) ? await scan.read() : undefined;
    const view = await loadListView(services, c, getLinks(c), attention, query, PAGE_TOKENS);
    return serveConsolePage(c, renderListPage(view));
  });
  app.on(["GET", "POST"], "/admin/networks", (c) => serveNetworks(services, c));
  app.post("/admin/list", (c) => handleSearch(services, c, getLinks(c)));
  app.get(
    "/admin/token",
    withToken((c, cluster, id) => {
      const query = getQueryParameters(c);
      const extended = query.has("extended") ? banner("good", "Token extended", html``) : "";
      const notice = html`${extended}${renderOffer(cluster, id, getRootPath(c), query.get("confirmed"))}`;
      return serveConsolePage(c, renderTokenPage(services, cluster, id, getRootPath(c), notice));
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/extend",
    withToken(async (c, cluster, id) => {
      const given = getAllParameters(c);
      given.delete("id");
      const { by, from } = parseParameters(EXTEND_FORM, given);
      const now = discovery.systemNow();
      if (c.req.method !== "POST") {
        const until = getExpiry(extendCluster(cluster, by, now, from));
        return serveConsolePage(
          c,
          renderExtendPage(cluster, id, summarize(cluster), getRootPath(c), given, until),
        );
      }
      await discovery.extend(cluster.token, by, c.get("caller"), from);
      return seeOther(`${getRootPath(c)}admin/token?id=${id}&extended`);
    }),
  );
  app.on(
    ["GET", "POST"],
    "/admin/confirm",
    withToken(async (c, cluster, id) => {
      const clusterId = getAllParameters(c).get("cluster") ?? "";
      const back = `${getRootPath(c)}admin/token?id=${id}`;
      if (c.req.method !== "POST")
        return clusterId === getObservation(cluster)?.offeredId
          ? serveConsolePage(c, renderConfirmPage(cluster, id, summarize(cluster), getRootPath(c), clusterId))
          : seeOther(back);
      await discovery.edits.confirmCluster(cluster.token, clusterId, c.get("caller"));
      await services.follower?.lookNow(cluster.token);
      return seeOther(`${back}&confirmed=${encodeURIComponent(clusterId)}`);
    }),
  );
  app.get(
    "/admin/delete",
    withToken((c, cluster, id) =>
      serveConsolePage(c, renderDeletePage(cluster, id, summarize(cluster), getRootPath(c))),
    ),
  );
  app.post("/admin/delete", (c) => handleDeletion(services, c, getLinks(c)));
  return app;
}

/** A token that is already gone counts as deleted, because the first of two clicks has usually done that. */
async function handleDeletion(
  { discovery }: HttpServices,
  c: HttpContext,
  links: TokenLinks,
): Promise<Response> {
  const cluster = await links.find(getQueryParameters(c).get("id") ?? "", discovery);
  if (cluster === undefined)
    return serveConsolePage(c, renderTokenNotFoundPage(getRootPath(c)), { status: 404 });
  try {
    if (cluster !== "gone") await discovery.deleteToken(cluster.token, c.get("caller"));
  } catch (error) {
    if (!hasCode(error, "token_deleted")) throw error;
  }
  return seeOther(`${getRootPath(c)}admin/list?deleted`);
}

/** Returns undefined while a front end over etcd is still counting, which can take a minute after its start. */
async function readStats(discovery: Discovery): Promise<StoreStats | undefined> {
  return discovery.storage.state.isCounting ? undefined : discovery.tokens.stats();
}

function usesScan({ filter, search }: ListQuery): boolean {
  return filter === "attention" && search === "";
}

async function loadListView(
  { discovery, follower }: HttpServices,
  c: HttpContext,
  links: TokenLinks,
  attention: AttentionResult | undefined,
  query: ListQuery,
  size: number,
): Promise<ListView> {
  // A position that was encrypted for another admin key leads to the first page.
  const after = links.decrypt(query.after) ?? "";
  const listed = usesScan(query) ? attention : undefined;
  const { clusters, next } =
    listed === undefined
      ? await searchStore(discovery, { ...query, after }, size)
      : await selectAttention(discovery, listed, after, size);
  const stats = await readStats(discovery);
  // Only the last week's clusters are counted, so the other states get no number.
  const observed = stats && !discovery.observed.isLoading ? discovery.observed.count().states : undefined;
  const counts = {
    healthy: observed && observed.healthy + discovery.health.healthy,
    degraded: observed && observed.degraded + discovery.health.degraded,
    all: stats?.clusters,
    attention: attention?.isReading === false ? attention.count : undefined,
    waiting: stats && stats.clusters - stats.complete,
    complete: stats?.complete,
  };
  const now = discovery.systemNow();
  const deleted = getQueryParameters(c).has("deleted") ? banner("good", "Token deleted", html``) : "";
  const notice = html`${deleted}${listed === undefined ? "" : renderScanNotice(listed, now)}`;
  return {
    root: getRootPath(c),
    query,
    links,
    counts,
    watcher: follower,
    clusters,
    next: next && links.encrypt(next),
    notice,
    now,
  };
}

/**
 * Handles the search form, and redirects to the results. The search is a POST, so that a pasted token or discovery URL
 * becomes a hash before it can reach a proxy's log.
 */
async function handleSearch(
  { discovery }: HttpServices,
  c: HttpContext,
  links: TokenLinks,
): Promise<Response> {
  const query = readListQuery(getAllParameters(c));
  const words: string[] = [];
  // Keep the secret of a pasted join URL out of the URL of the results page.
  const typed = hideUrlSecrets(query.search).match(/\S+/g) ?? [];
  for (const word of typed) {
    const [label = ""] = word.split(".");
    const named = isHashedLabel(label)
      ? (await discovery.tokens.findByLabel(label))?.token
      : ((await findCustomToken(discovery, word)) ?? parsePastedToken(word));
    // Go straight to a single token: the index finds it at once, while a search for its hash reads the whole registry.
    const found = named !== undefined && typed.length === 1 ? await discovery.tokens.find(named) : undefined;
    if (found?.type === "live")
      return seeOther(`${getRootPath(c)}admin/token?id=${links.createId(found.cluster)}`);
    words.push(named === undefined ? word : hashToken(named));
  }
  return seeOther(getRootPath(c) + formatListPath({ ...query, search: words.join(" ") }));
}

/** Finds a custom token whose name is a secret. A plain word may also be a label, so it gets an ordinary search. */
async function findCustomToken({ tokens }: Discovery, name: string): Promise<Token | undefined> {
  if (isGuessable(name)) return undefined;
  for (const folder of ["_etcd/registry/", "discovery/"]) {
    const found = await tokens.find((folder + name) as Token);
    if (found.type === "live") return found.cluster.token;
  }
  return undefined;
}

/** Returns the token in a discovery URL, or in a part of one. */
function parsePastedToken(word: string): Token | undefined {
  const isUrl = /^https?:\/\/[^/]+\//.test(word);
  const path = decodePath(isUrl ? parseUrlPath(word) : `/${word.replace(/^_etcd\//, "v2/keys/$&")}`);
  if (path === undefined || !isTokenPath(path)) return undefined;
  const [token] = path.startsWith(KEYS_ROOT)
    ? path.slice(KEYS_ROOT.length).split("/_config")
    : path.slice(1).split("/");
  return token as Token;
}

function readListQuery(parameters: URLSearchParams): ListQuery {
  return {
    filter: FILTERS.find((filter) => filter === parameters.get("filter")) ?? "all",
    search: (parameters.get("search") ?? "").trim().slice(0, SEARCH_LENGTH_MAX),
    after: parameters.get("after") ?? "",
  };
}

function serveErrorPage(services: HttpServices, c: HttpContext, error: Error): Promise<Response> {
  const { status, message } =
    error instanceof HTTPException
      ? { status: 403, message: "the request came from another site; use the console's own form" }
      : toV2Rejection(services, c, error);
  return serveConsolePage(c, errorPage(status, message, getRootPath(c), c.req.method === "POST"), { status });
}
