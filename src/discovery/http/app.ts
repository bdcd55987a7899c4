/**
 * The routes of the HTTP API. The first route that responds wins, and each path ends with a route for all other
 * methods. hono passes HEAD requests to the GET routes. Nothing here needs a socket, so tests can call `app.request()`.
 */
import { Hono } from "hono";
import { cacheResult } from "#lib/limits/cache-result.ts";
import { loadLate } from "#lib/load-late.ts";
import { describeForClient } from "../registry/store.ts";
import {
  handleDeleteToken,
  handleExtendToken,
  handleListTokens,
  handleShowToken,
  requireAdminKey,
} from "./admin.ts";
import { handlePurgeTokens, handleShowStorage } from "./admin-storage.ts";
import { allowOnly, allowOnlyOnKeys } from "./allow-only.ts";
import { BrowserPages } from "./browser/pages.ts";
import type { App, HttpEnv, HttpHandler } from "./context.ts";
import {
  handleAbout,
  handleAsset,
  handleHealth,
  handleHome,
  handleMetrics,
  handleOpenApi,
  handleReadiness,
  handleRobotsTxt,
  handleSecurityTxt,
  handleVersion,
} from "./endpoints.ts";
import { toPlainErrorResponse } from "./error-response.ts";
import { keepGetResponse } from "./head.ts";
import { parseUrlPath } from "./key-path.ts";
import { handleCreateToken } from "./new.ts";
import { observeRequests } from "./observe.ts";
import type { HttpServices } from "./services.ts";
import { serveSigned, wantsSigned } from "./signed.ts";
import { handleDeleteKey, handleKeyError, handlePutKey, handleReadKey, limitReads } from "./token.ts";

/** The health check writes to the registry, so all requests within this time share one check. */
const HEALTH_CACHE_MS = 1000;

export function createApp(services: HttpServices): App {
  const { discovery } = services;
  const healthCheck = cacheResult(HEALTH_CACHE_MS, () =>
    discovery.checkWritable().then(() => undefined, describeForClient),
  );
  const browser = new BrowserPages(services, healthCheck);
  const readOnly = allowOnly("GET, HEAD");
  const createOnly = allowOnly("GET, PUT, POST");

  const app = new Hono<HttpEnv>({ getPath: (request) => parseUrlPath(request.url) });
  app.use(keepGetResponse);
  app.onError((error, c) => toPlainErrorResponse(services, c, error));

  const create = handleCreateToken(services);
  const wrapNewRoute = (handle: HttpHandler): HttpHandler =>
    browser.showCreated(observeRequests(services, "new", handle));
  app
    .on(
      ["GET", "PUT", "POST"],
      "/new",
      wrapNewRoute((c) => (c.req.method === "HEAD" ? createOnly(c) : create(c))),
    )
    .all(wrapNewRoute(createOnly));

  app
    .get("/health", observeRequests(services, "health", handleHealth(healthCheck, discovery)))
    .all(observeRequests(services, "health", readOnly));
  app.get("/readyz", handleReadiness(discovery)).all(readOnly);
  app.get("/metrics", handleMetrics(services)).all(readOnly);
  app.get("/version", handleVersion).all(readOnly);
  app.get("/openapi.json", handleOpenApi(services)).all(readOnly);
  app.get("/about", handleAbout(services)).all(readOnly);

  app.get("/", handleHome(services, browser)).all(readOnly);
  app.get("/status", (c) => browser.serveStatus(c)).all(readOnly);
  app.get("/docs/*", (c) => browser.serveDocumentation(c)).all(readOnly);
  app.get("/assets/*", handleAsset).all(readOnly);
  app.get("/robots.txt", handleRobotsTxt).all(readOnly);
  app.get("/.well-known/security.txt", handleSecurityTxt(services)).all(readOnly);

  app.route("/admin/tokens", createAdminApi(services));
  app.get("/admin/storage", requireAdminKey(services), handleShowStorage(services)).all(readOnly);
  app
    .post("/admin/storage/purge", requireAdminKey(services), handlePurgeTokens(services))
    .all(allowOnly("POST"));
  app.all("/admin/*", createLazyConsole(services));
  app.route("/", createDiscoveryRoutes(services, browser));
  return app;
}

function createLazyConsole(services: HttpServices): HttpHandler {
  let loaded: Promise<App> | undefined;
  return async (c) => {
    loaded ??= loadLate(() => import("./console/console.ts")).then((it) => it.createConsole(services));
    return (await loaded).fetch(c.req.raw, c.env);
  };
}

function createAdminApi(services: HttpServices): App {
  const adminKey = requireAdminKey(services);
  const app = new Hono<HttpEnv>();
  app.get("/", adminKey, handleListTokens(services)).all(allowOnly("GET, HEAD"));
  app.get("/*", adminKey, handleShowToken(services));
  app.patch("/*", adminKey, handleExtendToken(services));
  app.delete("/*", adminKey, handleDeleteToken(services));
  app.all("/*", allowOnly("GET, PATCH, DELETE, HEAD"));
  return app;
}

/**
 * The part of etcd's v2 keys API that `etcd --discovery` uses, and signed tokens. TOKEN is a token from `/new`, or
 * `v2/keys/ANY/PATH` for a custom one. Only the registry can tell where a custom token ends, and etcd must be able to
 * parse the error for a mistyped URL. These routes therefore take every remaining path, and key-path.ts parses it.
 */
function createDiscoveryRoutes(services: HttpServices, browser: BrowserPages): App {
  const app = new Hono<HttpEnv>();
  const wrapKeyRoute = (handle: HttpHandler): HttpHandler =>
    observeRequests(services, "token", handle, handleKeyError);
  const otherMethods = allowOnlyOnKeys("GET, PUT, DELETE, HEAD");
  // GET /TOKEN, /TOKEN?signed, /TOKEN?status, /TOKEN?domain, /TOKEN?wait=true, /TOKEN/MEMBER, /TOKEN/_config/size
  app.get("/*", wrapKeyRoute(limitReads(services, (c) => handleReadKey(services, browser, c))));
  // PUT /TOKEN/MEMBER registers a member, and PUT /TOKEN/_config/size creates a custom token.
  app.put(
    "/*",
    wrapKeyRoute((c) => handlePutKey(services, c)),
  );
  // POST /TOKEN?signed
  app.post(
    "/*",
    wrapKeyRoute((c) => (wantsSigned(c) ? serveSigned(services, c) : otherMethods(c))),
  );
  // DELETE /TOKEN, /TOKEN/MEMBER
  app.delete(
    "/*",
    wrapKeyRoute((c) => handleDeleteKey(services, c)),
  );
  app.all("/*", wrapKeyRoute(otherMethods));
  return app;
}
