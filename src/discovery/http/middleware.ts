/** The middleware of every request, so that the routes only have to translate between HTTP and the service. */
import { bodyLimit } from "hono/body-limit";
import { identifyClient } from "#lib/limits/client.ts";
import { InFlightLimit } from "#lib/limits/in-flight-limit.ts";
import { getLane, ownLane } from "#lib/limits/scheduler.ts";
import { parseAuthorizationKey } from "../access/access.ts";
import { BODY_BYTES_MAX } from "../config/limits.ts";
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
import { isTokenPath } from "./paths.ts";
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

/** hono passes HEAD to the GET routes and drops the body. Like etcd, we still say how long the body would be. */
export const addHeadLength: HttpMiddleware = async (c, next) => {
  await next();
  if (c.req.method !== "HEAD") return;
  const body = await c.res.clone().arrayBuffer();
  c.header("Content-Length", String(body.byteLength));
};

/**
 * Sets `findToken`, which shares the registry fairly between clients. It rejects excess reads with 503, which etcd
 * retries. After a 429, etcd would exit.
 */
export function limitReads({ discovery, metrics, options }: HttpServices): HttpMiddleware {
  const inFlight = new InFlightLimit(options.memory.readsMax);
  return (c, next) => {
    c.set("findToken", async (token) => {
      const { network } = identifyClient(c.get("credentials").from);
      if (!inFlight.take(network)) {
        metrics.shedReads.inc();
        throw new V2Rejection("unavailable", "too many requests at once; try again", { "Retry-After": "1" });
      }
      try {
        const incoming = getNodeBindings(c)?.incoming;
        const found = await discovery.findInTurn(token, incoming ? getLane(incoming) : ownLane);
        c.set("readIndex", found.index);
        return found;
      } finally {
        inFlight.release(network);
      }
    });
    return next();
  };
}

const enforceBodyLimit = bodyLimit({
  maxSize: BODY_BYTES_MAX,
  onError() {
    // Closing the connection spares us the rest of the body.
    throw new V2Rejection("bodyTooLarge", `the body is longer than ${BODY_BYTES_MAX} bytes`, {
      Connection: "close",
    });
  },
});

/**
 * `bodyLimit` builds a web Request, which is slow. So we skip it for requests whose body no route reads, and for those
 * that declare a small one. Node's parser enforces the declared length.
 */
export const limitBody: HttpMiddleware = (c, next) => {
  const isSmall = Number(c.req.header("content-length")) <= BODY_BYTES_MAX;
  return c.req.method === "GET" || isSmall ? next() : enforceBodyLimit(c, next);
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
