/**
 * The last route of a path, which answers OPTIONS and rejects every other method. hono's `methodNotAllowed` does not
 * work here: it reacts to a 404, which never occurs because the discovery protocol handles all remaining paths.
 */
import type { HttpHandler } from "./context.ts";
import { plainTextError, V2Rejection } from "./v2-error.ts";

type Reject = (message: string, headers: Readonly<Record<string, string>>) => Response;

/** @param methods The methods of the path's routes, as in an Allow header. */
export function allowOnly(
  methods: string,
  reject: Reject = (message, headers) => plainTextError(405, message, headers),
): HttpHandler {
  const headers = { Allow: `${methods}, OPTIONS` };
  return ({ req: { method } }) =>
    method === "OPTIONS"
      ? new Response(null, { status: 204, headers })
      : reject(`${method} is not allowed on this path; allowed: ${headers.Allow}`, headers);
}

/** Like `allowOnly`, with an error in etcd's JSON. */
export function allowOnlyOnKeys(methods: string): HttpHandler {
  return allowOnly(methods, (message, headers) => {
    throw new V2Rejection("methodNotAllowed", message, headers);
  });
}
