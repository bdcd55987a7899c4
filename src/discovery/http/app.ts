/** The route table. It does not depend on sockets, so tests can call `app.request("/new")`. */
import { Hono } from "hono";
import { wantedBy } from "#wire/web/accept.ts";
import type { EndpointLabel } from "../service/metrics.ts";
import type { AccessLog } from "./access-log.ts";
import { createAdminRoutes } from "./admin.ts";
import { type HandlersByMethod, methods, refuseMethod } from "./allowed-methods.ts";
import { BrowserPages } from "./browser/pages.ts";
import type { HttpContext, HttpHandler, NodeBindings } from "./context.ts";
import { plainFailure, tokenFailure } from "./error-response.ts";
import { createHealthCheck } from "./health.ts";
import { pathOf } from "./key-path.ts";
import { createNew } from "./new.ts";
import { asset, health, home, metricsPage, readiness, robots, version } from "./pages.ts";
import type { HttpServices } from "./services.ts";
import { createTokenRoutes } from "./token.ts";

export type App = Hono<{ Bindings: NodeBindings }>;

export interface AppOptions {
  readonly services: HttpServices;
  readonly accessLog?: AccessLog | undefined;
}

export function createApp({ services, accessLog }: AppOptions): App {
  const { discovery, metrics } = services;
  const app: App = new Hono<{ Bindings: NodeBindings }>({ getPath: (request) => pathOf(request.url) });

  const finish = answerHeadAsGet(app);
  const healthCheck = createHealthCheck(discovery);
  const browser = new BrowserPages(services, healthCheck);

  const observed = (endpoint: EndpointLabel, handler: HttpHandler): HttpHandler => {
    return async (c) => {
      const startedAt = performance.now();
      let response: Response;
      try {
        response = await handler(c);
      } catch (error) {
        // The form on the home page uses the error to mark the field at fault.
        if (error instanceof Error) c.error = error;
        response = endpoint === "token" ? tokenFailure(services, c, error) : plainFailure(services, c, error);
      }
      const isPoll = endpoint === "token" && c.req.raw.url.includes("wait=true");
      metrics.answered(endpoint, c.req.method, response.status, isPoll ? undefined : startedAt);
      accessLog?.(c, response.status, performance.now() - startedAt);
      return finish(c, response);
    };
  };
  const unobserved = (handler: HttpHandler): HttpHandler => {
    return async (c) => finish(c, await handler(c));
  };
  const page = (table: HandlersByMethod, options?: { head: boolean }): HttpHandler =>
    methods(table, refuseMethod, options);

  const create = createNew(services);
  const creating = observed("new", page({ GET: create, PUT: create, POST: create }, { head: false }));
  app.all("/new", (c) => browser.create(c, creating));
  app.all("/admin/tokens/*", unobserved(createAdminRoutes(services)));
  app.all("/health", observed("health", page({ GET: health(healthCheck) })));
  app.all("/readyz", unobserved(page({ GET: readiness(discovery) })));
  app.all("/metrics", unobserved(page({ GET: metricsPage(metrics) })));
  app.all("/version", unobserved(page({ GET: version })));
  app.all("/robots.txt", unobserved(page({ GET: robots })));
  app.all(
    "/",
    unobserved(
      page({
        GET: (c) =>
          wantedBy(c.req.header("accept")) === "page" ? browser.home(c) : home(services.urls.baseOf(c)),
      }),
    ),
  );
  app.all("/assets/*", unobserved(page({ GET: asset })));
  app.all("/docs/*", unobserved(page({ GET: (c) => browser.documentation(c) })));

  // Every other path is a key, or needs an error that etcd can parse. A `*` route would also match the paths above and
  // send them through hono's slower middleware chain.
  app.notFound(observed("token", createTokenRoutes(services, browser)));
  app.onError((error, c) => tokenFailure(services, c, error));
  return app;
}

/**
 * Gives HEAD exactly the headers of GET, as etcd does. hono's own HEAD response lacks Content-Length and changes the
 * case of header names, so the GET response bypasses hono and Node omits its body.
 * @returns a function through which every route must pass its response.
 */
function answerHeadAsGet(app: App): (c: HttpContext, response: Response) => Response {
  const responses = new WeakMap<Request, Response>();
  const { fetch } = app;
  app.fetch = (request, env, context) => {
    const response = fetch(request, env, context);
    if (request.method !== "HEAD") return response;
    return Promise.resolve(response).then((fallback) => responses.get(request) ?? fallback);
  };
  return (c, response) => {
    if (c.req.method !== "HEAD") return response;
    responses.set(c.req.raw, response);
    return new Response(null);
  };
}
