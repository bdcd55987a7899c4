/** The middleware of every request, so that the routes only have to translate between HTTP and the service. */
import { hostname } from "node:os";
import { isAddressOrLocalhost, isBrowser, normalizeHostName } from "#net/server/dns-rebinding.ts";
import { parseAuthorizationKey } from "../access/access.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { EndpointLabel } from "../service/metrics.ts";
import {
  type App,
  describeRoute,
  getNodeBindings,
  type HttpHandler,
  type HttpMiddleware,
  type HttpServices,
} from "./context.ts";
import { hasDotSegment, hasVoidSegment, isTokenPath } from "./paths.ts";
import { V2Rejection } from "./responses.ts";

/** Sets `credentials`. A key in a query is never accepted, because proxies log URLs. */
export function identifyCaller({ clients }: HttpServices): HttpMiddleware {
  return (c, next) => {
    const key = parseAuthorizationKey(c.req.header("authorization"));
    c.set("credentials", { from: clients.getAddress(c), key });
    return next();
  };
}

/** Counts and times requests, and logs them at debug level. It logs no path, because any path may contain a token. */
export function observe({ metrics, logger }: HttpServices): HttpMiddleware {
  return async (c, next) => {
    const startedAt = performance.now();
    await next();
    const { method, path, url } = c.req;
    const { status } = c.res;
    const endpoint = findEndpoint(path);
    const isPoll = url.includes("wait=true");
    if (endpoint !== undefined)
      metrics.countResponse(endpoint, method, status, isPoll ? undefined : startedAt);
    if (!logger.isLevelEnabled("debug")) return;
    const token = c.get("token");
    logger.debug(
      {
        route: describeRoute(c),
        "token-hash": token && hashToken(token),
        status,
        "took-ms": Math.round((performance.now() - startedAt) * 1000) / 1000,
        "remote-addr": c.get("credentials").from,
      },
      "request",
    );
  };
}

/** The endpoints that have metrics are the same as on discovery.etcd.io. */
function findEndpoint(path: string): EndpointLabel | undefined {
  if (path === "/new") return "new";
  if (path === "/health") return "health";
  return isTokenPath(path) ? "token" : undefined;
}

/**
 * A reverse proxy that denies `/metrics` lets `/x/../metrics` through, so no request may have dot segments. A read ignores
 * empty segments, as etcd does. A change must not, or `DELETE $URL/$ID` without an ID would delete the token.
 */
export const rejectVoidSegments: HttpMiddleware = (c, next) => {
  const { method, path, url } = c.req;
  // Only Node's request still has the dot segments.
  const target = getNodeBindings(c)?.incoming.url ?? url;
  if (hasDotSegment(target))
    throw new V2Rejection("invalidField", "the path has a dot segment or a backslash; remove it");
  if (method !== "PUT" && method !== "DELETE" && method !== "PATCH") return next();
  if (!(isTokenPath(path) || path.startsWith("/admin/tokens")) || !hasVoidSegment(target, method))
    return next();
  throw new V2Rejection(
    "invalidField",
    "nothing was changed, because the path ends with a slash, or has an empty or dot segment; " +
      "check for an unset variable, such as a member's ID or name, or else remove the extra slash",
  );
};

/** Other services have names that we do not know, but a local one only has this machine's. */
export function rejectOtherWebsites({ options }: HttpServices): HttpMiddleware {
  return (c, next) => {
    const headers = options.isLocal ? getNodeBindings(c)?.incoming.headers : undefined;
    if (headers === undefined || !isBrowser(headers) || c.req.url.startsWith("https:")) return next();
    const name = normalizeHostName(new URL(c.req.url).hostname);
    if (isAddressOrLocalhost(name) || name === normalizeHostName(hostname())) return next();
    throw new V2Rejection(
      "readOnly",
      `a browser may not use the host name ${JSON.stringify(name)} for a local service, because it could be another website's (DNS rebinding); ` +
        "use localhost, or set --public-url to the service's URL",
    );
  };
}

/** hono passes HEAD to the GET routes and drops the body. Like etcd, we still say how long the body would be. */
export const addHeadLength: HttpMiddleware = async (c, next) => {
  await next();
  if (c.req.method !== "HEAD") return;
  const body = await c.res.clone().arrayBuffer();
  c.header("Content-Length", String(body.byteLength));
};

/**
 * The last handler of a path, which answers OPTIONS and rejects every other method.
 * @param methods The methods of the path's routes, as in an Allow header.
 */
export function allowOnly(methods: string): HttpHandler {
  const headers = { Allow: `${methods}, OPTIONS` };
  return (c) => {
    const { method } = c.req;
    if (method === "OPTIONS") return c.body(null, 204, headers);
    const cause = `${method} is not allowed on this path; allowed: ${headers.Allow}`;
    throw new V2Rejection("methodNotAllowed", cause, headers);
  };
}

/** Adds `allowOnly` to each path of an app that only has GET routes. */
export function allowOnlyReads(app: App): App {
  const paths = app.routes.map(({ path }) => path);
  return app.on("ALL", paths, allowOnly("GET, HEAD"));
}
