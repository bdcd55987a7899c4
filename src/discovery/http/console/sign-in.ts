/** The routes that start and end a session, and the middleware that requires a session for all later routes. */
import { parseKeyField } from "#discovery/access/key-file.ts";
import type { SignInLink } from "#discovery/access/sign-in-link.ts";
import { isLoopbackHost } from "#discovery/config/serve-flags.ts";
import { RetryLaterError } from "#discovery/rules/rejection.ts";
import { hasCode } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { seeOther } from "#wire/web/forms.ts";
import type { App, HttpContext, HttpHandler, HttpMiddleware } from "../context.ts";
import { getFormParameters, getQueryParameters } from "../parameters.ts";
import type { HttpServices } from "../services.ts";
import { getRootPath, serveConsolePage } from "./layout.ts";
import { endSession, readSession, type SessionKeys, startSession, verifySession } from "./session.ts";
import { renderConsoleSignInPage, renderDisabledPage, renderSignInLinkPage } from "./sign-in-page.ts";

/** The pages to which a sign-in may return. */
const RETURN_PATH = /^admin\/(?:list|networks|token)(?:\?[!-~]{0,2000})?$/;

export function addSignIn(app: App, services: HttpServices, keys: SessionKeys): void {
  const link = services.signInLink;
  if (link === undefined) {
    app.post("/admin/sign-in", signInWithKey(services));
  } else {
    app.use(requireDirectRequest(services));
    app.get("/admin/sign-in", signInWithLink(services, link));
  }
  app.post("/admin/sign-out", (c) => seeOther(`${getRootPath(c)}admin`, endSession(c.req.header("origin"))));
  app.use(requireSession(services, keys));
}

function signInWithKey({ access, clients, logger }: HttpServices): HttpHandler {
  return async (c) => {
    const form = await getFormParameters(c);
    const from = clients.getAddress(c);
    const key = parseKeyField(form.get("key"));
    const returnPath = RETURN_PATH.exec(form.get("place") ?? "")?.[0] ?? "admin";
    try {
      const { keyName = "" } = access.authenticateAdmin({ from, key });
      logger.info(MSG.signedIn, { "key-name": keyName, "remote-addr": from });
      return seeOther(getRootPath(c) + returnPath, await startSession(c.req.header("origin"), keyName, key));
    } catch (error) {
      if (error instanceof RetryLaterError) return serveRetryLater(c, returnPath, error);
      if (!hasCode(error, "key_required")) throw error;
      const reason = "this is not an admin key; copy one line of the key file";
      return serveConsolePage(c, renderConsoleSignInPage(getRootPath(c), returnPath, reason), {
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
  return async (c) => {
    const overview = `${getRootPath(c)}admin`;
    if (c.req.method !== "GET" || !link.redeem(getQueryParameters(c).get("code") ?? ""))
      return seeOther(overview);
    logger.info(MSG.signedIn, { "key-name": link.keyName, "remote-addr": clients.getAddress(c) });
    return seeOther(overview, await startSession(new URL(c.req.url).origin, link.keyName, link.key));
  };
}

/**
 * Accepts only local requests for a loopback host name. Any other host name, or a proxy's header, means that the
 * request may come from outside, for example through DNS rebinding.
 */
function requireDirectRequest({ clients }: HttpServices): HttpMiddleware {
  return (c, next) => {
    const host = new URL(c.req.url).hostname.replaceAll(/[[\]]/g, "");
    return clients.isLocal(c) && isLoopbackHost(host)
      ? next()
      : serveConsolePage(c, renderDisabledPage(getRootPath(c)), { status: 403 });
  };
}

/** Requires a valid session, and sets the context's `caller`. */
function requireSession({ access, clients, signInLink }: HttpServices, keys: SessionKeys): HttpMiddleware {
  const findKeyName = (c: HttpContext, from: string): string | undefined => {
    const session = readSession(c);
    if (session === undefined) return undefined;
    const verify = (given: SessionKeys): boolean => verifySession(session, given);
    // The key of a sign-in link is random, so guesses need no limit.
    const isValid =
      signInLink === undefined ? access.checkSession(from, session.cookie, verify) : verify(keys);
    return isValid ? session.keyName : undefined;
  };
  return (c, next) => {
    const from = clients.getAddress(c);
    const returnPath = c.req.path.slice(1) + new URL(c.req.url).search;
    let keyName: string | undefined;
    try {
      keyName = findKeyName(c, from);
    } catch (error) {
      if (error instanceof RetryLaterError) return serveRetryLater(c, returnPath, error);
      throw error;
    }
    if (keyName === undefined)
      return serveConsolePage(
        c,
        signInLink === undefined
          ? renderConsoleSignInPage(getRootPath(c), returnPath)
          : renderSignInLinkPage(),
        { status: 401 },
      );
    c.set("caller", { from, keyName });
    return next();
  };
}

function serveRetryLater(c: HttpContext, returnPath: string, error: RetryLaterError): Promise<Response> {
  const headers = { "Retry-After": String(error.retryAfterSeconds) };
  return serveConsolePage(c, renderConsoleSignInPage(getRootPath(c), returnPath, error.message), {
    status: 429,
    headers,
  });
}
