/** The HTTP API and the web pages. Nothing here needs a socket, so tests can call `app.request()`. */
import { Hono } from "hono";
import { adminRoutes } from "./admin.ts";
import { admit, provideFindToken } from "./admit.ts";
import { BrowserPages } from "./browser/pages.ts";
import type { App, HttpEnv, HttpServices } from "./context.ts";
import { customTokenRoutes } from "./custom-token.ts";
import { handleError, handleUnknownPath } from "./error-response.ts";
import { dnsMemberRoutes } from "./members.ts";
import {
  addHeadLength,
  identifyCaller,
  observe,
  rejectOtherWebsites,
  rejectVoidSegments,
} from "./middleware.ts";
import { createHealthCheck, monitoringRoutes } from "./monitoring.ts";
import { newRoutes } from "./new.ts";
import { parseUrlPath, TOKEN_ROUTE } from "./paths.ts";
import { siteRoutes } from "./site.ts";
import { tokenRoutes } from "./token.ts";

export function createApp(services: HttpServices): App {
  const checkHealth = createHealthCheck(services);
  const pages = new BrowserPages(services, checkHealth);

  return new Hono<HttpEnv>({ getPath: (request) => parseUrlPath(request.url) })
    .use(
      identifyCaller(services),
      observe(services),
      addHeadLength,
      admit(services),
      provideFindToken(services),
      rejectVoidSegments,
      rejectOtherWebsites(services),
    )
    .route("/new", newRoutes(services, pages))
    .route(`${TOKEN_ROUTE}/members`, dnsMemberRoutes(services, pages))
    .route(TOKEN_ROUTE, tokenRoutes(services, pages))
    .route("/v2/keys", customTokenRoutes(services, pages))
    .route("/admin", adminRoutes(services))
    .route("/", monitoringRoutes(services, checkHealth))
    .route("/", siteRoutes(services, pages))
    .notFound(handleUnknownPath(services, pages))
    .onError(handleError(services, pages));
}
