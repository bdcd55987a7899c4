/** The service's dependencies and hono's request context, which every route uses. */

import type { HttpBindings } from "@hono/node-server";
import type { Context, Hono, MiddlewareHandler } from "hono";
import { routePath } from "hono/route";
import type { ServedZone } from "#discovery-api/messages/about.ts";
import type { Slot } from "#lib/limits/fair-slots.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import { negotiateResponseKind } from "#net/web/accept.ts";
import type { RequestCredentials } from "../access/access.ts";
import type { HttpOrigin } from "../access/client-address.ts";
import type { PublicUrls } from "../access/public-url.ts";
import type { SignInLink } from "../access/sign-in-link.ts";
import type { FrontEnds } from "../registry/front-ends.ts";
import type { Token } from "../rules/cluster.ts";
import type { Caller } from "../rules/requests.ts";
import type { TokenLookup } from "../service/live-tokens.ts";
import type { ProtocolServices } from "../service/protocol-services.ts";

export const OWNER_KEY_HEADER = "X-Quorate-Owner-Key";

export interface HttpEnv {
  Bindings: HttpBindings;
  Variables: {
    credentials: RequestCredentials;
    /** Set by the middleware that checks an admin's key or session. */
    caller: Caller;
    /** The token that the path names. Only a token's routes set it. */
    token: Token;
    /** Held until the handler returns (admit.ts). */
    slot: Slot;
    /** Reads a token for this client. @throws V2Rejection unavailable if the client disconnects. */
    findToken: (token: Token) => Promise<TokenLookup>;
    /** The index at which the request read its token. A client that gets an error may wait from the next index. */
    readIndex: number | undefined;
    /** Replaces the format that errors have on this path. */
    errorFormat: "text" | "page" | undefined;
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

/** Names a request in the log, such as `PUT /:token/:member`. The path itself may contain a token. */
export function describeRoute(c: HttpContext): string {
  return `${c.req.method} ${routePath(c).replaceAll(/\{[^/]*\}/g, "")}`;
}

export function wantsPage(c: HttpContext): boolean {
  return negotiateResponseKind(c.req.header("accept")) === "page";
}

/** Whether another website may have made a browser send the request. */
export function mayBeFromOtherSite({ urls }: HttpServices, c: HttpContext): boolean {
  const site = c.req.header("sec-fetch-site");
  if (site !== undefined) return site === "cross-site" || site === "same-site";
  // Over plain HTTP, browsers omit that header, and only a POST says where it comes from.
  const origin = c.req.header("origin");
  if (origin !== undefined) return !isOwnOrigin(urls, c, origin);
  // This leaves a GET, which any website can trigger, so we distrust every browser. PowerShell's user agent also starts with
  // "Mozilla/", but unlike a browser, PowerShell sends no Accept-Language.
  const isMozilla = c.req.header("user-agent")?.startsWith("Mozilla/") === true;
  return isMozilla && c.req.header("accept-language") !== undefined;
}

export function isOwnOrigin(urls: PublicUrls, c: HttpOrigin, origin: string): boolean {
  return [c.req.url, urls.getBaseUrl(c)].some((url) => new URL(url).origin === origin);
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
