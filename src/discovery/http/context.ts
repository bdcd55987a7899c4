/** The request context that routes receive. */
import type { Http2Bindings, HttpBindings } from "@hono/node-server";
import type { Context } from "hono";

/** Node's request and response objects, for HTTP/1.1 or HTTP/2. */
export type NodeBindings = HttpBindings | Http2Bindings;

export type HttpContext = Context<{ Bindings: NodeBindings }>;
export type HttpHandler = (c: HttpContext) => Response | Promise<Response>;

/** The index at which a request read its token. A client that gets an error may wait from the next index. */
export const readIndexes: WeakMap<HttpContext, number> = new WeakMap();

/** Returns undefined in tests that call the app without a socket. */
export function bindingsOf(c: HttpContext): NodeBindings | undefined {
  // `app.request()` passes no env, despite the type.
  const env = c.env as Partial<NodeBindings> | undefined;
  return env?.incoming !== undefined && env.outgoing !== undefined ? (env as NodeBindings) : undefined;
}
