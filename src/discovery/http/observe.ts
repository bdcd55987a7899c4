/** Counts and times the requests of an endpoint, and logs them at debug level. Only the hashes of tokens are logged. */
import { tokenHash } from "../rules/token-hash.ts";
import type { EndpointLabel } from "../service/metrics.ts";
import type { HttpMiddleware } from "./context.ts";
import { keyNamesOf } from "./key-path.ts";
import type { HttpServices } from "./services.ts";

export function observe(services: HttpServices, endpoint: EndpointLabel): HttpMiddleware {
  const { metrics, logger, clients, options } = services;
  return async (c, next) => {
    const startedAt = performance.now();
    await next();
    const { method, path, url } = c.req;
    const { status } = c.res;
    const isPoll = endpoint === "token" && url.includes("wait=true");
    metrics.answered(endpoint, method, status, isPoll ? undefined : startedAt);
    if (options.logLevel !== "debug") return;
    logger.debug("request", {
      method,
      ...(endpoint === "token" ? keyFieldsOf(path) : { path }),
      status,
      "took-ms": Math.round((performance.now() - startedAt) * 1000) / 1000,
      "remote-addr": clients.addressOf(c),
    });
  };
}

/** Even an invalid path may contain a token, so the path itself is never logged. */
function keyFieldsOf(path: string): Readonly<Record<string, string>> {
  const name = keyNamesOf(path)?.at(-1);
  return name === undefined
    ? { path: "other" }
    : { "token-hash": tokenHash(name.token), node: name.node.type };
}
