/** The route table. It does not depend on sockets, so tests can call `app.request("/new")`. */
import { Hono } from "hono";
import { wantedBy } from "../../wire/web/accept.ts";
import type { AccessLog } from "./access-log.ts";
import { type MethodTable, methods } from "./allowed-methods.ts";
import { asset, document } from "./browser/files.ts";
import { createBrowserPages } from "./browser/pages.ts";
import type { Connection, HttpContext, HttpHandler, HttpServices } from "./context.ts";
import { plainFailure, tokenFailure } from "./error-response.ts";
import { answerHeadAsGet } from "./head-requests.ts";
import { createHealthCheck } from "./health.ts";
import { pathOf } from "./key-path.ts";
import type { Endpoint } from "./metrics.ts";
import { createNew } from "./new.ts";
import { health, home, metricsPage, robots, version } from "./pages.ts";
import { createTokenRoutes } from "./token.ts";
import { plainError } from "./v2-error.ts";

export type App = Hono<{ Bindings: Connection }>;

export interface AppOptions {
  readonly services: HttpServices;
  readonly accessLog?: AccessLog | undefined;
}

export function createApp({ services, accessLog }: AppOptions): App {
  const { discovery, metrics } = services;
  const app: App = new Hono<{ Bindings: Connection }>({ getPath: (request) => pathOf(request.url) });

  const finish = answerHeadAsGet(app);
  const browser = createBrowserPages(services);

  const observed = (endpoint: Endpoint, handler: HttpHandler): HttpHandler => {
    return async (c) => {
      const startedAt = performance.now();
      let response: Response;
      try {
        response = await handler(c);
      } catch (error) {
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
  const page = (table: MethodTable, options?: { head: boolean }): HttpHandler =>
    methods(table, refuseMethod, options);

  const create = createNew(services);
  const creating = observed("new", page({ GET: create, PUT: create, POST: create }, { head: false }));
  app.all("/new", browser.creating(creating));
  app.all("/health", observed("health", page({ GET: health(createHealthCheck(discovery)) })));
  app.all("/metrics", unobserved(page({ GET: metricsPage(metrics) })));
  app.all("/version", unobserved(page({ GET: version })));
  app.all("/robots.txt", unobserved(page({ GET: robots })));
  app.all(
    "/",
    unobserved(
      page({ GET: (c) => (wantedBy(c.req.header("accept")) === "page" ? browser.home(c) : home(c)) }),
    ),
  );
  app.all("/assets/*", unobserved(page({ GET: asset })));
  app.all("/docs/*", unobserved(page({ GET: document })));

  // Every other path is a key, or needs an error that etcd can parse. A `*` route would also match the paths above and
  // send them through hono's slower middleware chain.
  app.notFound(observed("token", createTokenRoutes(services, browser)));
  app.onError((error, c) => tokenFailure(services, c, error));
  return app;
}

function refuseMethod(c: HttpContext, allow: string): Response {
  return plainError(405, `${c.req.method} is not for this path; allowed: ${allow}`, { Allow: allow });
}
