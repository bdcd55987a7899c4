/** Turns errors into responses: etcd's JSON wherever etcd may be the client, and otherwise plain text or a page. */

import type { ErrorHandler } from "hono";
import { CHECK_TOKEN } from "#discovery-api/messages/boot-advice.ts";
import { RefusedError } from "#lib/errors.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { describeForClient } from "../registry/store.ts";
import { isMintedToken } from "../rules/dns/domain-name.ts";
import { formatNewTokenCommand, RetryLaterError, TokenGoneError } from "../rules/rejection.ts";
import { isSignedToken } from "../rules/signed/signed-only.ts";
import { logFailure } from "../service/log-failure.ts";
import type { BrowserPages } from "./browser/pages.ts";
import {
  describeRoute,
  type HttpContext,
  type HttpEnv,
  type HttpHandler,
  type HttpServices,
  wantsPage,
} from "./context.ts";
import { isTokenPath, KEYS_ROOT } from "./paths.ts";
import { plainTextError, toV2ErrorName, V2Rejection, v2Error } from "./responses.ts";

/**
 * Asks for a bearer token. A Basic challenge would make a browser remember the key, and then send it with requests that
 * other sites cause.
 */
const CHALLENGE = { "WWW-Authenticate": 'Bearer realm="quorate"' };

/** The path may be a mistyped discovery URL, so the error is etcd's "Key not found". etcd crashes on other formats. */
export function handleUnknownPath({ discovery, urls }: HttpServices, pages: BrowserPages): HttpHandler {
  return (c) => {
    if (wantsPage(c)) return pages.serveNotFound(c);
    const baseUrl = urls.getBaseUrl(c);
    if (c.req.path === "/new/_config/size") {
      const advice = `run \`${formatNewTokenCommand(baseUrl)}\` once, and give every member the URL that it prints`;
      return v2Error(
        "keyNotFound",
        `/new creates tokens and is not a discovery URL; ${advice}`,
        discovery.tokens.baseIndex,
      );
    }
    const cause = `no such path: ${baseUrl}/ lists the paths, and a token has 32 lower-case hex digits; ${CHECK_TOKEN}; for a new cluster, get one: ${formatNewTokenCommand(baseUrl)}`;
    return v2Error("keyNotFound", cause, discovery.tokens.baseIndex);
  };
}

export function handleError(services: HttpServices, pages: BrowserPages): ErrorHandler<HttpEnv> {
  return async (error, c) => {
    const rejection = toV2Rejection(services, c, error);
    const { reason, status, message, headers } = rejection;
    const format = c.get("errorFormat") ?? (isEtcdPath(c.req.path) ? "etcd" : "text");
    if (format === "page" || (isFormPath(c.req.path) && wantsPage(c))) return pages.serveError(c, rejection);
    if (format === "text") return plainTextError(status, message, headers);
    const isFailure = reason === "unavailable";
    // The error carries its token's index. If the token cannot be read, the lowest index is still safe.
    const tokenIndex = c.get("readIndex") ?? (isFailure ? undefined : await readTokenIndex(c));
    const index = tokenIndex ?? services.discovery.tokens.baseIndex;
    // After a 5xx, a registering etcd would exit without printing the reason.
    if (isFailure && c.req.method === "PUT") return v2Error("notStored", message, index);
    return v2Error(reason, message, index, headers);
  };
}

async function readTokenIndex(c: HttpContext): Promise<number | undefined> {
  const { token, findToken } = c.var;
  const found = token === undefined ? undefined : await findToken(token).catch(() => undefined);
  return found?.index;
}

function isEtcdPath(path: string): boolean {
  return isTokenPath(path) && !isEditPath(path);
}

function isFormPath(path: string): boolean {
  return path === "/new" || isEditPath(path);
}

/** Only the owner of a DNS token requests `/TOKEN/members` and `/TOKEN/members/NAME`. */
function isEditPath(path: string): boolean {
  return /^\/\w+\/members(?:\/[^/]+)?$/.test(path);
}

/** Converts any error to a V2Rejection, and logs it if the service is at fault. */
export function toV2Rejection(services: HttpServices, c: HttpContext, error: unknown): V2Rejection {
  if (error instanceof V2Rejection) return error;
  if (error instanceof RefusedError) {
    const needsAdvice = error instanceof TokenGoneError && isTokenPath(c.req.path);
    const cause = needsAdvice ? adviseOnMissingToken(services, c, error) : error.message;
    return new V2Rejection(toV2ErrorName(error.code), cause, getErrorHeaders(error));
  }
  if (isAbort(error)) return new V2Rejection("unavailable", "the request ended before it was complete");
  logFailure(services.logger, describeRoute(c), error);
  return new V2Rejection("unavailable", describeForClient(error), { "Retry-After": "1" });
}

function adviseOnMissingToken({ urls }: HttpServices, c: HttpContext, error: TokenGoneError): string {
  const baseUrl = urls.getBaseUrl(c);
  const token: string = c.get("token") ?? "";
  if (isEditPath(c.req.path) && isMintedToken(token))
    return `${error.problem}; ${error.advice ?? adviseOnLostDnsToken(error)}`;
  const isCustom = token !== "" && c.req.path.startsWith(KEYS_ROOT);
  if (!isCustom || error.code !== "token_unknown")
    return error.formatWithAdvice(baseUrl, isSignedToken(token));
  const path = KEYS_ROOT + token.split("/").map(encodeURIComponent).join("/");
  const create = `create it: curl -X PUT ${quoteForShell(`${baseUrl}${path}/_config/size`)} -d value=3`;
  return `this custom token does not exist or has expired; ${TokenGoneError.formatAdvice(baseUrl, create)}`;
}

/** Advises restoring the token. A new token would have other DNS names, but a running cluster needs the old ones. */
function adviseOnLostDnsToken({ code }: TokenGoneError): string {
  const restore = "ask the operator to run `quorate token restore`";
  return code === "token_unknown"
    ? `if the service has lost a DNS token, repeat the request to /new with its Idempotency-Key, or ${restore}`
    : `if a cluster still needs the names of a DNS token, ${restore}`;
}

function getErrorHeaders(error: RefusedError): Readonly<Record<string, string>> {
  if (error instanceof RetryLaterError) return { "Retry-After": String(error.retryAfterSeconds) };
  return error.code === "key_required" ? CHALLENGE : {};
}

/** Returns whether the service has dropped a request because its client had disconnected. */
function isAbort(error: unknown): boolean {
  return error instanceof Error && error.name === "AbortError";
}
