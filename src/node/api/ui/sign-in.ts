/** The session's cookie, and the form that asks for a v3 user's name and password. */

import type { IncomingMessage } from "node:http";
import { generateCookie } from "hono/cookie";
import { html } from "hono/html";
import { parse } from "hono/utils/cookie";
import type { Markup } from "#net/web/components.ts";
import { IncomingRequest, isEncrypted } from "../http/request.ts";
import type { UiPageContent } from "./keys-page.ts";

export interface UiSession {
  /** The user name, or "" for an anonymous user. It is only for display, because nothing has checked it. */
  readonly user: string;
  readonly token: string | undefined;
  /** The common name of the client's certificate. */
  readonly commonName: string | undefined;
}

/** Browsers store no longer cookie. hono catches an exception for each invalid escape, which is slow. */
const COOKIE_LENGTH_MAX = 4096;

/** Cookies ignore ports, so the clusters on one host need different names. */
const getCookieName = (clusterId: bigint): string => `quorate-${clusterId.toString(16)}`;

/**
 * Identifies the user of a page by a v3 auth token in a cookie, or else by the client certificate. The node stores no
 * sessions, and the token expires like any other.
 */
export function readUiSession(incoming: IncomingMessage, clusterId: bigint): UiSession {
  const [commonName] = new IncomingRequest(incoming).getCertificateNames();
  const name = getCookieName(clusterId);
  const cookies = (incoming.headers.cookie ?? "")
    .split(";")
    .filter(({ length }) => length <= COOKIE_LENGTH_MAX);
  const [, user = commonName ?? "", token] =
    /^(.*):([^:]+)$/.exec(parse(cookies.join(";"), name)[name] ?? "") ?? [];
  return { user, token, commonName };
}

/** Returns the Set-Cookie value. Scripts and other sites cannot use the cookie. An empty token ends the session. */
export function buildUiSessionCookie(
  incoming: IncomingMessage,
  clusterId: bigint,
  user: string,
  token: string,
): string {
  return generateCookie(getCookieName(clusterId), `${user}:${token}`, {
    httpOnly: true,
    sameSite: "Strict",
    // The form's Origin header shows whether the browser uses https, even behind a proxy that ends TLS.
    secure: incoming.headers.origin?.startsWith("https:") ?? isEncrypted(incoming.socket),
    // Without a path, the browser sends the cookie to `/ui/` only, under whichever prefix a proxy serves it.
    path: "",
    ...(token === "" ? { maxAge: 0 } : {}),
  });
}

export function renderCredentialFields(name: string): Markup {
  return html`<label>User name<input name="name" value="${name}" required autocomplete="username" autocapitalize="off" spellcheck="false"></label><label>Password<input name="password" type="password" autocomplete="current-password"></label>`;
}

/** @param returnTo The relative URL to open after signing in. */
export function renderUiSignInPage(returnTo: string, name: string, notice?: Markup): UiPageContent {
  return {
    title: "Sign in",
    status: 401,
    main: html`<div class="card narrow"><h1>Sign in</h1>
${notice ?? html`<p class="hint">Authentication is enabled. Sign in as an etcd user to browse keys.</p>`}
<form method="post" action="sign-in" class="fields"><input type="hidden" name="place" value="${returnTo}">${renderCredentialFields(name)}<button>Sign in</button></form></div>`,
  };
}
