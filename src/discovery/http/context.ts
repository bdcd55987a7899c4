/** The service's types for hono: what routes and middleware find in a request's context. */

import type { HttpBindings } from "@hono/node-server";
import type { Context, Hono, MiddlewareHandler } from "hono";
import { type Charge, getCharge } from "#lib/limits/memory-budget.ts";
import { getLane, type Lane, ownLane } from "#lib/limits/scheduler.ts";
import type { Caller } from "../rules/requests.ts";

export interface HttpEnv {
  Bindings: HttpBindings & {
    /** Set for a HEAD request (head.ts). */
    readonly onGetResponse?: (response: Response) => void;
  };
  Variables: {
    /** Set by the middleware that checks the request's key. */
    caller: Caller;
    /** The index at which the request read its token. A client that gets an error may wait from the next index. */
    readIndex: number | undefined;
    /** Set if the response stays open. The request's headers and body are then dropped when the handler returns. */
    isLongLived: boolean | undefined;
    /**
     * The parsed body. It is kept because a body can be read only once, and the page for a rejected form needs it
     * again.
     */
    form: Promise<URLSearchParams> | undefined;
  };
}

export type App = Hono<HttpEnv>;
export type HttpContext = Context<HttpEnv>;
export type HttpHandler = (c: HttpContext) => Response | Promise<Response>;
export type HttpMiddleware = MiddlewareHandler<HttpEnv>;

/** Returns Node's request and response, or undefined in tests that call the app without a socket. */
export function getNodeBindings(c: HttpContext): HttpBindings | undefined {
  // `app.request()` passes no env, despite the type.
  const env = c.env as Partial<HttpBindings> | undefined;
  return env?.incoming !== undefined && env.outgoing !== undefined ? (env as HttpBindings) : undefined;
}

/** Returns the request's lane. Use it for work that follows an `await` and may take long. */
export function getRequestLane(c: HttpContext): Lane {
  const incoming = getNodeBindings(c)?.incoming;
  return incoming === undefined ? ownLane : getLane(incoming);
}

/** Returns the charge of the request's connection or HTTP/2 stream in the memory budget. */
export function getRequestCharge(c: HttpContext): Charge | undefined {
  const socket = getNodeBindings(c)?.incoming.socket;
  return socket && getCharge(socket);
}
