/**
 * Identifies the user of a page by a v3 auth token in a cookie. The node stores no sessions, and the token expires like
 * any other.
 */

import type { IncomingMessage } from "node:http";
import { unescape } from "node:querystring";
import { IncomingRequest, isEncrypted } from "../http/request.ts";

export interface UiSession {
  /** The user name, or "" for an anonymous user. */
  readonly user: string;
  readonly token: string | undefined;
  /** The common name of the client's certificate. */
  readonly commonName: string | undefined;
}

/**
 * Identifies the user by the session cookie, or else by the client certificate.
 * @param clusterId Part of the cookie name. Cookies ignore ports, so clusters on one host would otherwise collide.
 */
export function readUiSession(incoming: IncomingMessage, clusterId: bigint): UiSession {
  const [commonName] = new IncomingRequest(incoming).getCertificateNames();
  const pairs = (incoming.headers.cookie ?? "").split(/; */);
  const value = pairs.find((pair) => pair.startsWith(`${getCookieName(clusterId)}=`))?.split("=")[1] ?? "";
  const [user = "", token] = value.split(":").map((text) => unescape(text));
  return token === undefined || token === ""
    ? { user: commonName ?? "", token: undefined, commonName }
    : { user, token, commonName };
}

/** Returns the Set-Cookie value. Scripts and other sites cannot use the cookie. An empty token ends the session. */
export function buildUiSessionCookie(
  incoming: IncomingMessage,
  clusterId: bigint,
  user: string,
  token: string,
): string {
  const value = [user, token].map(encodeURIComponent).join(":");
  const secure = isEncrypted(incoming.socket) ? "; Secure" : "";
  const end = token === "" ? "; Max-Age=0" : "";
  // Without a Path, the browser sends the cookie to `/ui/` only and not to the API.
  return `${getCookieName(clusterId)}=${value}; HttpOnly; SameSite=Strict${secure}${end}`;
}

const getCookieName = (clusterId: bigint): string => `quorate-${clusterId.toString(16)}`;

/** Protects against cross-site requests by checking Origin, which browsers send with every POST. */
export function isSameOrigin(incoming: IncomingMessage): boolean {
  const { origin = "" } = incoming.headers;
  const own = `http://${incoming.headers.host ?? ""}`;
  return URL.canParse(origin) && URL.canParse(own) && new URL(origin).host === new URL(own).host;
}
