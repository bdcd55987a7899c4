/**
 * The routes of the HTTP API. The first route that responds wins, and each path ends with a route for all other
 * methods. hono passes HEAD requests to the GET routes. Nothing here needs a socket, so tests can call `app.request()`.
 */
import { Hono } from "hono";
import { cachedFor } from "#lib/limits/cached-for.ts";
import { loadLate } from "#lib/load-late.ts";
import { clientMessageOf } from "../registry/store.ts";
import { deleteToken, extendToken, listTokens, requireAdminKey, showToken } from "./admin.ts";
import { purgeTokens, showStorage } from "./admin-storage.ts";
import { allowOnly, allowOnlyOnKeys } from "./allow-only.ts";
import { BrowserPages } from "./browser/pages.ts";
import type { App, HttpEnv, HttpHandler } from "./context.ts";
import { plainFailure } from "./error-response.ts";
import { keepGetResponse } from "./head.ts";
import { pathOf } from "./key-path.ts";
import { createToken } from "./new.ts";
import { observe } from "./observe.ts";
import {
  about,
  asset,
  health,
  home,
  metricsPage,
  openApi,
  readiness,
  robots,
  securityText,
  version,
} from "./pages.ts";
import type { HttpServices } from "./services.ts";
import { serveSigned, wantsSigned } from "./signed.ts";
import { deleteKey, keyFailure, limitReads, putKey, readKey } from "./token.ts";

/** The health check writes to the registry, so all requests within this time share one check. */
const HEALTH_CACHE_MS = 1000;

export function createApp(services: HttpServices): App {
  const { discovery } = services;
  const healthCheck = cachedFor(HEALTH_CACHE_MS, () =>
    discovery.checkWritable().then(() => undefined, clientMessageOf),
  );
  const browser = new BrowserPages(services, healthCheck);
  const readOnly = allowOnly("GET, HEAD");
  const createOnly = allowOnly("GET, PUT, POST");

  const app = new Hono<HttpEnv>({ getPath: (request) => pathOf(request.url) });
  app.use(keepGetResponse);
  app.onError((error, c) => plainFailure(services, c, error));

  const create = createToken(services);
  const asNew = (handle: HttpHandler): HttpHandler => browser.showCreated(observe(services, "new", handle));
  app
    .on(
      ["GET", "PUT", "POST"],
      "/new",
      asNew((c) => (c.req.method === "HEAD" ? createOnly(c) : create(c))),
    )
    .all(asNew(createOnly));

  app
    .get("/health", observe(services, "health", health(healthCheck, discovery)))
    .all(observe(services, "health", readOnly));
  app.get("/readyz", readiness(discovery)).all(readOnly);
  app.get("/metrics", metricsPage(services)).all(readOnly);
  app.get("/version", version).all(readOnly);
  app.get("/openapi.json", openApi(services)).all(readOnly);
  app.get("/about", about(services)).all(readOnly);

  app.get("/", home(services, browser)).all(readOnly);
  app.get("/status", (c) => browser.status(c)).all(readOnly);
  app.get("/docs/*", (c) => browser.documentation(c)).all(readOnly);
  app.get("/assets/*", asset).all(readOnly);
  app.get("/robots.txt", robots).all(readOnly);
  app.get("/.well-known/security.txt", securityText(services)).all(readOnly);

  app.route("/admin/tokens", adminApi(services));
  app.get("/admin/storage", requireAdminKey(services), showStorage(services)).all(readOnly);
  app.post("/admin/storage/purge", requireAdminKey(services), purgeTokens(services)).all(allowOnly("POST"));
  app.all("/admin/*", lazyConsole(services));
  app.route("/", discoveryProtocol(services, browser));
  return app;
}

function lazyConsole(services: HttpServices): HttpHandler {
  let loaded: Promise<App> | undefined;
  return async (c) => {
    loaded ??= loadLate(() => import("./console/console.ts")).then((it) => it.createConsole(services));
    return (await loaded).fetch(c.req.raw, c.env);
  };
}

function adminApi(services: HttpServices): App {
  const adminKey = requireAdminKey(services);
  const app = new Hono<HttpEnv>();
  app.get("/", adminKey, listTokens(services)).all(allowOnly("GET, HEAD"));
  app.get("/*", adminKey, showToken(services));
  app.patch("/*", adminKey, extendToken(services));
  app.delete("/*", adminKey, deleteToken(services));
  app.all("/*", allowOnly("GET, PATCH, DELETE, HEAD"));
  return app;
}

/**
 * The part of etcd's v2 keys API that `etcd --discovery` uses, and signed tokens. TOKEN is a token from `/new`, or
 * `v2/keys/ANY/PATH` for a custom one. Only the registry can tell where a custom token ends, and etcd must be able to
 * parse the error for a mistyped URL. These routes therefore take every remaining path, and key-path.ts parses it.
 */
function discoveryProtocol(services: HttpServices, browser: BrowserPages): App {
  const app = new Hono<HttpEnv>();
  const asKey = (handle: HttpHandler): HttpHandler => observe(services, "token", handle, keyFailure);
  const otherMethods = allowOnlyOnKeys("GET, PUT, DELETE, HEAD");
  // GET /TOKEN, /TOKEN?signed, /TOKEN?status, /TOKEN?domain, /TOKEN?wait=true, /TOKEN/MEMBER, /TOKEN/_config/size
  app.get("/*", asKey(limitReads(services, (c) => readKey(services, browser, c))));
  // PUT /TOKEN/MEMBER registers a member, and PUT /TOKEN/_config/size creates a custom token.
  app.put(
    "/*",
    asKey((c) => putKey(services, c)),
  );
  // POST /TOKEN?signed
  app.post(
    "/*",
    asKey((c) => (wantsSigned(c) ? serveSigned(services, c) : otherMethods(c))),
  );
  // DELETE /TOKEN, /TOKEN/MEMBER
  app.delete(
    "/*",
    asKey((c) => deleteKey(services, c)),
  );
  app.all("/*", asKey(otherMethods));
  return app;
}
