/** Dispatches a path's requests by method, answers OPTIONS and rejects unsupported methods. */
import type { HttpContext, HttpHandler } from "./context.ts";
import { plainError } from "./v2-error.ts";

export type HandlersByMethod = Readonly<Record<string, HttpHandler>>;

/**
 * @param table The GET handler also serves HEAD. Set `head: false` if it has side effects.
 * @param refuse Builds the response to an unsupported method from the value of the `Allow` header.
 */
export function methods(
  table: HandlersByMethod,
  refuse: (c: HttpContext, allow: string) => Response,
  options: { readonly head?: boolean } = {},
): HttpHandler {
  const handlers = new Map(Object.entries(table));
  const get = handlers.get("GET");
  if (get !== undefined && options.head !== false) handlers.set("HEAD", get);
  const allow = [...handlers.keys(), "OPTIONS"].join(", ");
  return (c) => {
    const handler = handlers.get(c.req.method);
    if (handler !== undefined) return handler(c);
    if (c.req.method === "OPTIONS") return new Response(null, { status: 204, headers: { Allow: allow } });
    return refuse(c, allow);
  };
}

export function refuseMethod(c: HttpContext, allow: string): Response {
  return plainError(405, `${c.req.method} is not allowed on this path; allowed: ${allow}`, { Allow: allow });
}
