/** The service's dependencies and hono's request context, which every route uses. */
import type { HttpBindings } from "@hono/node-server";
import type { Context, Hono, MiddlewareHandler } from "hono";
import { type Charge, getCharge } from "#lib/limits/memory-budget.ts";
import { getLane, type Lane, ownLane } from "#lib/limits/scheduler.ts";
import type { ServedZone } from "#wire/discovery/about.ts";
import type { ServerTls } from "#wire/pki/tls.ts";
import { parseAuthorizationKey, type RequestCredentials } from "../access/access.ts";
import type { SignInLink } from "../access/sign-in-link.ts";
import type { FrontEnds } from "../registry/front-ends.ts";
import type { Caller } from "../rules/requests.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";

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

/** Whether a browser says that another website has caused the request. */
export function isFromOtherSite(c: HttpContext): boolean {
  const site = c.req.header("sec-fetch-site");
  return site === "cross-site" || site === "same-site";
}

/** The dependencies and settings that all routes share. */
export interface HttpServices extends ProtocolServices, ConsoleOptions {
  /** Undefined without an https address. */
  readonly tls?: Pick<ServerTls, "material"> | undefined;
  /** Undefined unless the service obtains its certificate through ACME. */
  readonly certificate?: { readonly renewal: { readonly at: number; readonly error: string } } | undefined;
  /** Undefined with SQLite. */
  readonly frontEnds?: FrontEnds | undefined;
}

/** The parts of the console that the command line provides. */
export interface ConsoleOptions {
  /** Only for a service without `--admin-key`. */
  readonly signInLink?: SignInLink | undefined;
  /** The zone check of `quorate doctor`. It is passed in because the service may not import the tools. */
  readonly diagnoseZone?: ((zone: ServedZone) => Promise<ZoneReport>) | undefined;
}

export interface ZoneReport {
  readonly seen: string;
  readonly findings: readonly {
    readonly severity: "error" | "warning" | "unchecked";
    readonly what: string;
    readonly fix: string;
  }[];
}

// ---- keys in HTTP headers
// A key in a query is never accepted, because proxies log URLs.

export const OWNER_KEY_HEADER = "X-Quorate-Owner-Key";

export function getRequestCredentials({ clients }: HttpServices, c: HttpContext): RequestCredentials {
  return { from: clients.getAddress(c), key: parseAuthorizationKey(c.req.header("authorization")) };
}
