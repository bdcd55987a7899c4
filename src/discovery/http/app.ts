/**
 * The routes of the HTTP API. The first route that responds wins, and each path ends with a route for all other
 * methods. hono passes HEAD requests to the GET routes. Nothing here needs a socket, so tests can call `app.request()`.
 */

import { Hono } from "hono";
import { cacheResult } from "#lib/limits/cache-result.ts";
import { loadLate } from "#lib/load-late.ts";
import { forgetRequest, measureLargeHead } from "#wire/server/held-request.ts";
import { SIZES } from "../config/memory-plan.ts";
import { describeForClient } from "../registry/store.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { EndpointLabel } from "../service/metrics.ts";
import {
  handleDeleteToken,
  handleExtendToken,
  handleListTokens,
  handlePurgeTokens,
  handleShowStorage,
  handleShowToken,
  requireAdminKey,
} from "./admin.ts";
import { BrowserPages } from "./browser/pages.ts";
import {
  type App,
  getNodeBindings,
  getRequestCharge,
  type HttpContext,
  type HttpEnv,
  type HttpHandler,
  type HttpServices,
} from "./context.ts";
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
import { parseKeyNames, parseUrlPath } from "./key-path.ts";
import { handleEditMember, handleMemberForm, MEMBERS_ROUTE } from "./members.ts";
import { handleCreateToken } from "./new.ts";
import { serveSigned, wantsSigned } from "./signed.ts";
import { handleDeleteKey, handleKeyError, handlePutKey, handleReadKey, limitReads } from "./token.ts";
import { plainTextError, V2Rejection } from "./v2-error.ts";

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

  app
    .on(
      ["PUT", "DELETE"],
      `${MEMBERS_ROUTE}/:name`,
      observeRequests(services, "token", handleEditMember(services)),
    )
    .all(allowOnly("PUT, DELETE"));
  app.post(MEMBERS_ROUTE, observeRequests(services, "token", handleMemberForm(services, browser)));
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
  // On these paths, even this error must be etcd's JSON.
  const otherMethods = allowOnly("GET, PUT, DELETE, HEAD", (message, headers) => {
    throw new V2Rejection("methodNotAllowed", message, headers);
  });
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

type Reject = (message: string, headers: Readonly<Record<string, string>>) => Response;

/**
 * The last route of a path, which answers OPTIONS and rejects every other method. hono's `methodNotAllowed` does not
 * work here: it reacts to a 404, which never occurs because the discovery protocol handles all remaining paths.
 * @param methods The methods of the path's routes, as in an Allow header.
 */
function allowOnly(
  methods: string,
  reject: Reject = (message, headers) => plainTextError(405, message, headers),
): HttpHandler {
  const headers = { Allow: `${methods}, OPTIONS` };
  return ({ req: { method } }) =>
    method === "OPTIONS"
      ? new Response(null, { status: 204, headers })
      : reject(`${method} is not allowed on this path; allowed: ${headers.Allow}`, headers);
}

/**
 * Counts and times the requests of an endpoint, and logs them at debug level. Only the hashes of tokens are logged.
 * Wraps a handler, and is the last to read its request. This is not a middleware, because each middleware adds
 * several promises to every request.
 * @param fail Turns the errors of `handle` into responses, so that they are counted too.
 */
function observeRequests(
  services: HttpServices,
  endpoint: EndpointLabel,
  handle: HttpHandler,
  fail: (
    services: HttpServices,
    c: HttpContext,
    error: unknown,
  ) => Response | Promise<Response> = toPlainErrorResponse,
): HttpHandler {
  const { metrics, logger, clients, options } = services;
  return async (c) => {
    const startedAt = performance.now();
    let response: Response;
    try {
      response = await handle(c);
    } catch (error) {
      if (error instanceof Error) c.error = error;
      response = await fail(services, c, error);
    }
    const { method, path, url } = c.req;
    const { status } = response;
    const isPoll = endpoint === "token" && url.includes("wait=true");
    metrics.countResponse(endpoint, method, status, isPoll ? undefined : startedAt);
    if (options.logLevel === "debug")
      logger.debug(
        {
          method,
          ...(endpoint === "token" ? getKeyLogFields(path) : { path }),
          status,
          "took-ms": Math.round((performance.now() - startedAt) * 1000) / 1000,
          "remote-addr": clients.getAddress(c),
        },
        "request",
      );
    if (c.get("isLongLived") === true) holdResponse(c);
    return response;
  };
}

/** Charges a long poll or live page to the memory budget, and drops its request. */
function holdResponse(c: HttpContext): void {
  const connection = getNodeBindings(c);
  if (connection === undefined) return;
  const { incoming, outgoing } = connection;
  const charge = getRequestCharge(c);
  charge?.add(SIZES.openResponse);
  outgoing.once("close", () => charge?.add(-SIZES.openResponse));
  // hono may have its own list of the headers. Emptying that list is not worth the time for an ordinary request.
  if (measureLargeHead(incoming) > 0) {
    const { headers } = c.req.raw;
    for (const name of Array.from(headers.keys())) headers.delete(name);
  }
  forgetRequest(incoming);
}

/** Even an invalid path may contain a token, so the path itself is never logged. */
function getKeyLogFields(path: string): Readonly<Record<string, string>> {
  const name = parseKeyNames(path)?.at(-1);
  return name === undefined
    ? { path: "other" }
    : { "token-hash": hashToken(name.token), node: name.node.type };
}
