/** Sends the client's HTTP requests, and turns the service's rejections into errors. */

import { setTimeout as sleep } from "node:timers/promises";
import { TOKEN_STATUS } from "#discovery-api/messages/response-schemas.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { type JsonObject, parseJsonObject } from "#lib/json-object.ts";
import { matchesSchema } from "#lib/schema.ts";
import type { HttpResponse } from "#net/client/http-client.ts";
import { HttpClient, type HttpRequest } from "#net/client/outside-client.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import type { TlsFiles } from "#net/pki/tls.ts";
import { excerpt } from "./excerpt.ts";
import { parseProxy, parseTokenUrl } from "./token-url.ts";

export interface TokenService {
  /** A discovery URL, or the base URL of the service. */
  readonly url: URL;
  readonly http: Pick<HttpClient, "request">;
  /** An access key or an owner key. */
  readonly key?: string | undefined;
  /** The timeout for each request; 10 s by default. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** A list repeats the parameter, and `undefined` leaves it out. */
export type ServiceQuery = Readonly<
  Record<string, string | number | boolean | readonly string[] | undefined>
>;

export interface ServiceRequest extends Pick<HttpRequest, "method" | "headers" | "body" | "redirect"> {
  /** Appended to the URL's path. */
  readonly path?: string;
  /** Added to the URL's own query, which may be meant for a proxy. A string is added as it is. */
  readonly query?: ServiceQuery | string;
}

const TIMEOUT_MS = 10_000;
/** A longer response body, such as the error page of a proxy, is truncated in error messages. */
const EXCERPT_LENGTH_MAX = 300;

/**
 * Prepares the requests to a token's URL.
 * @param proxy `--discovery-proxy`, or empty.
 * @param environment The source of the proxy variables. The default is this process's environment.
 * @throws RefusedError token_url, discovery_proxy; EnvironmentError file_unreadable.
 */
export function createTokenService(
  tokenUrl: string,
  tls: TlsFiles,
  proxy = "",
  environment?: Environment,
): TokenService {
  const url = parseTokenUrl(tokenUrl);
  return { url, http: HttpClient.fromFiles(tls, { proxy: parseProxy(proxy), environment }) };
}

/** Sends a request to the service. @throws UnreachableError, or the abort reason of the signal. */
export function send(
  { url: base, http, key, signal, timeoutMs = TIMEOUT_MS }: TokenService,
  { path, query = {}, headers, ...request }: ServiceRequest,
): Promise<HttpResponse> {
  const url = new ZonedUrl(base.href, base);
  if (path !== undefined) url.pathname = `${url.pathname.replace(/\/+$/, "")}/${path}`;
  if (typeof query === "string") url.search = url.search === "" ? query : `${url.search}&${query}`;
  else {
    for (const [name, values] of Object.entries(query)) {
      url.searchParams.delete(name);
      for (const value of [values ?? []].flat()) url.searchParams.append(name, String(value));
    }
  }
  return http.request(url, {
    ...request,
    headers: { ...headers, ...toBearerHeader(key) },
    timeoutMs,
    ...(signal && { signal }),
  });
}

/** Returns the Authorization header for a key (RFC 6750 §2.1), or no headers without a key. */
export function toBearerHeader(key: string | undefined): Record<string, string> {
  return key === undefined ? {} : { authorization: `Bearer ${key}` };
}

/** Whether a retry may help: a server error or a rate limit. */
export function isTemporary({ status }: HttpResponse): boolean {
  return status >= 500 || status === 429;
}

/**
 * Returns an EnvironmentError if a retry may help, and a RefusedError otherwise.
 * @param message Replaces the quoted response.
 */
export function toServiceError(
  response: HttpResponse,
  message: string = describeResponse(response),
  code: ErrorCode = "refused_by_service",
): RefusedError | EnvironmentError {
  return isTemporary(response)
    ? new EnvironmentError("service_unavailable", message)
    : new RefusedError(code, message);
}

function describeResponse({ status, headers, body }: HttpResponse): string {
  const later = headers["retry-after"] === undefined ? "" : ` (Retry-After: ${headers["retry-after"]})`;
  return `the service rejected the request with status ${status}${excerpt(body, EXCERPT_LENGTH_MAX)}${later}`;
}

// ---- `?status`, which only quorate serves

/**
 * Requests a token's status.
 * @throws RefusedError token_unknown, refused_by_service, or no_status for another kind of service.
 * @throws EnvironmentError if a retry may help.
 */
export async function requestStatus(service: TokenService): Promise<JsonObject> {
  const response = await send(service, { method: "GET", query: "status" });
  const json = parseJsonObject(response.body);
  if (response.status === 200 && Array.isArray(json?.["members"])) return json;
  const cause =
    typeof json?.["cause"] === "string" ? json["cause"].replaceAll(/\p{C}/gu, "\uFFFD") : undefined;
  if (isTemporary(response))
    throw toServiceError(
      response,
      `${service.url.origin} is unavailable: ${cause ?? `HTTP ${response.status}`}`,
    );
  if (cause === undefined) throw createNoStatusError(service.url);
  throw toServiceError(response, cause, response.status === 404 ? "token_unknown" : undefined);
}

/**
 * Reads a token that has rejected etcd's protocols. Returns undefined unless it is a DNS token.
 * @throws UnreachableError
 */
export async function findDnsToken(service: TokenService): Promise<TokenStatus | undefined> {
  const response = await send(service, { method: "GET", query: "status" });
  const status = parseJsonObject(response.body);
  return matchesSchema(TOKEN_STATUS, status) && status.kind === "dns" ? status : undefined;
}

export function createNoStatusError(url: URL): RefusedError {
  return new RefusedError("no_status", `${url.origin} does not show the status of tokens`, {
    advice: "use a token from a current `quorate serve`",
  });
}

/** The longest total pause for one request. After that, the caller gets the 429 response. */
const TOTAL_PAUSE_MS_MAX = 5000;

/**
 * Lets a one-off command wait out a rate limit. Agents and nodes have their own retry loops.
 * Repeats a request that gets status 429 with a short Retry-After. The service has not acted on such a request.
 */
export function withRateLimitRetry(service: TokenService): TokenService {
  const request: TokenService["http"]["request"] = async (...args) => {
    for (let leftMs = TOTAL_PAUSE_MS_MAX; ;) {
      const response = await service.http.request(...args);
      const pauseMs = Math.max(Number(response.headers["retry-after"]), 1) * 1000;
      leftMs -= pauseMs;
      if (response.status !== 429 || Number.isNaN(pauseMs) || leftMs < 0) return response;
      // An abort ends the pause, and the next request throws its reason.
      await sleep(pauseMs, undefined, { signal: service.signal }).catch(() => undefined);
    }
  };
  return { ...service, http: { request } };
}
