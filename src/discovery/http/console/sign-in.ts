/** The routes that start and end a session, and the middleware that requires a session for all later routes. */

import { createHmac, timingSafeEqual } from "node:crypto";
import { generateCookie } from "hono/cookie";
import { html } from "hono/html";
import { parse } from "hono/utils/cookie";
import { hashKey, type KeyFile, parseKeyField } from "#discovery/access/key-file.ts";
import type { SignInLink } from "#discovery/access/sign-in-link.ts";
import { describeForClient } from "#discovery/registry/store.ts";
import { RetryLaterError } from "#discovery/rules/rejection.ts";
import { hasCode } from "#lib/errors.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { banner, copyable, formatMessageHtml, hiddenFields, seeOther, verdict } from "#net/web/components.ts";
import type { PageContent } from "#net/web/page.ts";
import type { App, HttpContext, HttpHandler, HttpMiddleware, HttpServices } from "../context.ts";
import { getAllParameters, getFormParameters, getQueryParameters } from "../parameters.ts";
import { getRootPath, serveConsolePage } from "./layout.ts";

/** The pages to which a sign-in may return. */
const RETURN_PATH = /^admin\/(?:list|networks|token|extend|confirm|delete)(?:\?[!-~]{0,2000})?$/;

export function addSignIn(app: App, services: HttpServices, keys: SessionKeys): void {
  const link = services.signInLink;
  if (link === undefined) {
    app.post("/admin/sign-in", signInWithKey(services));
  } else {
    app.use(requireDirectRequest(services));
    app.get("/admin/sign-in", signInWithLink(services, link));
  }
  app.post("/admin/sign-out", signOut(services, keys));
  app.use(requireSession(services, keys));
}

function signInWithKey({ access, clients, logger }: HttpServices): HttpHandler {
  return (c) => {
    const form = getFormParameters(c);
    const from = clients.getAddress(c);
    const key = parseKeyField(form.get("key"));
    const path = RETURN_PATH.exec(form.get("place") ?? "")?.[0] ?? "admin";
    const place = { path, search: form.get("search") ?? undefined };
    try {
      const { keyName = "" } = access.authenticateAdmin({ from, key });
      logger.info({ "key-name": keyName, "remote-addr": from }, MSG.signedIn);
      const response = seeOther(getRootPath(c) + path, startSession(c.req.header("origin"), keyName, key));
      // Status 307 makes the browser post the search again.
      return place.search === undefined
        ? response
        : new Response(null, { status: 307, headers: response.headers });
    } catch (error) {
      if (error instanceof RetryLaterError) return serveRetryLater(c, place, error);
      if (!hasCode(error, "key_required")) throw error;
      const reason = `this is not an admin key; copy one line of the key file${access.wrongAdminKeyHint}`;
      return serveConsolePage(c, renderConsoleSignInPage(getRootPath(c), place, reason), {
        status: 401,
      });
    }
  };
}

/**
 * Redeems a sign-in link. It always redirects, even for a used link, so that no page has the code in its address or
 * passes it on as a referrer.
 */
function signInWithLink({ clients, logger }: HttpServices, link: SignInLink): HttpHandler {
  return (c) => {
    const overview = `${getRootPath(c)}admin`;
    if (c.req.method !== "GET" || !link.redeem(getQueryParameters(c).get("code") ?? ""))
      return seeOther(overview);
    logger.info({ "key-name": link.keyName, "remote-addr": clients.getAddress(c) }, MSG.signedIn);
    return seeOther(overview, startSession(new URL(c.req.url).origin, link.keyName, link.key));
  };
}

/**
 * Accepts only local requests for a loopback host name. Any other host name, or a proxy's header, means that the
 * request may come from outside, for example through DNS rebinding.
 */
function requireDirectRequest({ clients }: HttpServices): HttpMiddleware {
  return (c, next) => {
    return clients.isLocal(c) && isLoopbackHost(new URL(c.req.url).hostname)
      ? next()
      : serveConsolePage(c, renderSignInLinkPage(), { status: 403 });
  };
}

/** The browser loses its cookie in any case, but the registry only hears of a session that was valid. */
function signOut(services: HttpServices, keys: SessionKeys): HttpHandler {
  return async (c) => {
    const cookie = endSession(c.req.header("origin"));
    try {
      const session = await findSession(services, keys, c);
      if (session !== undefined)
        await services.discovery.endedSessions.end(session.cookie, session.expiresAt);
      return seeOther(`${getRootPath(c)}admin`, cookie);
    } catch (error) {
      services.logger.warn({ error }, "could not store a sign-out");
      const reason = error instanceof RetryLaterError ? error.problem : describeForClient(error);
      return serveConsolePage(c, renderSignOutFailure(getRootPath(c), reason), {
        status: 503,
        headers: { "Set-Cookie": cookie },
      });
    }
  };
}

/** Returns the request's session, if it is valid. @throws RetryLaterError */
async function findSession(
  { access, clients, discovery, signInLink }: HttpServices,
  keys: SessionKeys,
  c: HttpContext,
): Promise<ConsoleSession | undefined> {
  const session = readSession(c);
  if (session === undefined) return undefined;
  const verify = (given: SessionKeys): boolean => verifySession(session, given);
  // The key of a sign-in link is random, so guesses need no limit.
  const isSigned =
    signInLink === undefined
      ? access.checkSession(clients.getAddress(c), session.cookie, verify)
      : verify(keys);
  return isSigned && !(await discovery.endedSessions.has(session.cookie, c.req.method !== "POST"))
    ? session
    : undefined;
}

/** Requires a valid session, and sets the context's `caller`. */
function requireSession(services: HttpServices, keys: SessionKeys): HttpMiddleware {
  const { clients, signInLink } = services;
  return async (c, next) => {
    const from = clients.getAddress(c);
    let keyName: string | undefined;
    try {
      keyName = (await findSession(services, keys, c))?.keyName;
    } catch (error) {
      if (error instanceof RetryLaterError) return serveRetryLater(c, findPlace(c), error);
      throw error;
    }
    if (keyName === undefined)
      return serveConsolePage(
        c,
        signInLink === undefined
          ? renderConsoleSignInPage(getRootPath(c), findPlace(c))
          : renderSignInLinkPage(),
        { status: 401 },
      );
    c.set("caller", { from, keyName });
    return next();
  };
}

/** Where a visitor continues after signing in. */
interface Place {
  readonly path: string;
  /** The text of the search form. It may be a token, so it stays out of the path. */
  readonly search: string | undefined;
}

/** A change that came without a session returns to its confirmation, because somebody else may sign in. */
function findPlace(c: HttpContext): Place {
  const fields = getAllParameters(c);
  const isPost = c.req.method === "POST";
  const search = isPost ? (fields.get("search") ?? undefined) : undefined;
  if (search !== undefined) fields.delete("search");
  if (isPost && c.req.path === "/admin/networks") fields.set("preview", "true");
  return { path: c.req.path.slice(1) + (fields.size === 0 ? "" : `?${fields.toString()}`), search };
}

function serveRetryLater(c: HttpContext, place: Place, error: RetryLaterError): Promise<Response> {
  const headers = { "Retry-After": String(error.retryAfterSeconds) };
  return serveConsolePage(c, renderConsoleSignInPage(getRootPath(c), place, error.message), {
    status: 429,
    headers,
  });
}

// ---- sessions
// A session is a cookie that holds its expiry time and the name of an admin key, and is signed with that key. Every
// front end can therefore check it, and removing the key from the file ends the session.

const NAME = "quorate-console";
const LIFETIME_SECONDS = 12 * 3600;
/**
 * A session cookie is never longer than this. Longer cookies are skipped before parsing, because hono catches an
 * exception for each invalid escape, which is slow.
 */
const COOKIE_LENGTH_MAX = 400;

/** The keys that may sign a session. */
type SessionKeys = Pick<KeyFile, "listKeyDigests">;

/** A session that has not expired. Its signature has not been checked yet. */
interface ConsoleSession {
  readonly keyName: string;
  /** Milliseconds since 1970. */
  readonly expiresAt: number;
  /** The signed part, a dot and the signature. */
  readonly cookie: string;
}

export function readSession(c: HttpContext): ConsoleSession | undefined {
  const given = (c.req.header("cookie") ?? "").split(";");
  const cookies = given.filter((it) => it.length <= COOKIE_LENGTH_MAX && it.includes(NAME)).join(";");
  const name = cookies.includes(`__Host-${NAME}=`) ? `__Host-${NAME}` : NAME;
  const [cookie = "", end, keyName = ""] = /^(\d+):(.+)\.[^.]+$/.exec(parse(cookies, name)[name] ?? "") ?? [];
  return Number(end) > Date.now() ? { keyName, expiresAt: Number(end), cookie } : undefined;
}

export function verifySession({ keyName, cookie }: ConsoleSession, keys: SessionKeys): boolean {
  const value = cookie.slice(0, cookie.lastIndexOf("."));
  return keys
    .listKeyDigests(keyName)
    .some((digest) => timingSafeEqual(hashKey(cookie), hashKey(signSession(value, digest))));
}

/** Returns the Set-Cookie value that starts a session. @param origin The Origin header of the form. */
export function startSession(origin: string | undefined, name: string, key: string): string {
  const cookie = signSession(`${Date.now() + LIFETIME_SECONDS * 1000}:${name}`, hashKey(key));
  return generateCookie(NAME, cookie, buildCookieAttributes(origin, LIFETIME_SECONDS));
}

/** Returns the Set-Cookie value that deletes the cookie. */
export function endSession(origin: string | undefined): string {
  return generateCookie(NAME, "", buildCookieAttributes(origin, 0));
}

/** hono's signed cookies can only be checked asynchronously, which `Access.checkSession` does not allow. */
function signSession(value: string, keyDigest: Buffer): string {
  const secret = `${NAME} ${keyDigest.toString("base64")}`;
  return `${value}.${createHmac("sha256", secret).update(value).digest("base64")}`;
}

/**
 * Returns the cookie's attributes. The form's Origin header shows whether the browser uses https, even behind a proxy.
 * The prefix `__Host-` sets Secure. It also stops hosts in the DNS zone, whose addresses anybody can choose, from
 * replacing the cookie.
 */
function buildCookieAttributes(
  origin: string | undefined,
  maxAge: number,
): NonNullable<Parameters<typeof generateCookie>[2]> {
  const isSecure = origin?.startsWith("http:") !== true;
  // With an empty path, the browser sends the cookie to `/admin` only. Cookies ignore ports, so this matters on localhost.
  return { httpOnly: true, sameSite: "Strict", maxAge, ...(isSecure ? { prefix: "host" } : { path: "" }) };
}

// ---- the pages for a visitor without a session

/**
 * Renders the form that asks for an admin key.
 * @param errorMessage Why the last attempt failed.
 */
function renderConsoleSignInPage(root: string, { path, search }: Place, errorMessage?: string): PageContent {
  const title = "Admin console";
  return {
    title,
    main: html`<div class="card narrow"><h1>${title}</h1>
${errorMessage === undefined ? html`<p class="hint">Sign in to manage this service&rsquo;s tokens.</p>` : banner("bad", "Sign-in failed", formatMessageHtml(errorMessage))}
<form method="post" action="${root}admin/sign-in" class="fields">${hiddenFields(Object.entries({ place: path, search }))}<input hidden name="user" value="admin" autocomplete="username"><label>Admin key<span>In the data directory&rsquo;s <code>admin.key</code>, or the file of <code>--admin-key</code></span><input name="key" type="password" required autofocus autocomplete="current-password"></label><button>Sign in</button></form></div>`,
  };
}

function renderSignOutFailure(root: string, reason: string): PageContent {
  const title = "Signed out in this browser only";
  return {
    title,
    main: html`${verdict("bad", title, "The service could not store your sign-out, so a copy of your cookie stays valid for up to 12 hours.")}
<p>The reason: ${formatMessageHtml(reason)}</p><p>To end the session everywhere, <a href="${root}docs/host/keys">replace your admin key</a>.</p>`,
  };
}

function renderSignInLinkPage(): PageContent {
  const title = "Admin console";
  return {
    title,
    main: html`<div class="card narrow"><h1>${title}</h1><p>To sign in, open the link in the terminal that runs the service. If you open it in another tab, reload this page afterwards to continue where you were.</p><p class="hint">Each link works once. The service then prints the next one, so use the last link that you see. To sign in with a key instead, such as through a proxy, start the service with <code>--admin-key</code>.</p></div>`,
  };
}

export function renderDisabledPage(root: string): PageContent {
  const title = "The console needs an admin key";
  return {
    title,
    main: html`${verdict("neutral", title, "This service could not generate one, so nobody can sign in. Its log says why.")}
<section><h2>1. Create a key file on the server</h2>${copyable('(umask 077; echo "ops $(head -c 24 /dev/urandom | base64)" > admin.keys)', "Copy the command that creates a key file")}</section>
<section><h2>2. Restart the service with the file</h2><p>Add <code>--admin-key admin.keys</code> to its flags, and reload this page. For the packaged service, follow <a href="${root}docs/host/keys#create-keys">Create keys</a>.</p></section>`,
  };
}
