/** Counts and times the requests of an endpoint, and logs them at debug level. Only the hashes of tokens are logged. */
import { forgetRequest, measureLargeHead } from "#wire/server/held-request.ts";
import { SIZES } from "../config/memory-plan.ts";
import { hashToken } from "../rules/hash-token.ts";
import type { EndpointLabel } from "../service/metrics.ts";
import { getNodeBindings, getRequestCharge, type HttpContext, type HttpHandler } from "./context.ts";
import { toPlainErrorResponse } from "./error-response.ts";
import { parseKeyNames } from "./key-path.ts";
import type { HttpServices } from "./services.ts";

/**
 * Wraps a handler, and is the last to read its request. This is not a middleware, because each middleware adds
 * several promises to every request.
 * @param fail Turns the errors of `handle` into responses, so that they are counted too.
 */
export function observeRequests(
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
      logger.debug("request", {
        method,
        ...(endpoint === "token" ? getKeyLogFields(path) : { path }),
        status,
        "took-ms": Math.round((performance.now() - startedAt) * 1000) / 1000,
        "remote-addr": clients.getAddress(c),
      });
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
