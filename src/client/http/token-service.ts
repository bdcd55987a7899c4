/** Requests to a token's `?status`, `?report` and `?resize`. */

import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { type JsonObject, parseJsonObject } from "#lib/json-object.ts";
import type { HttpClient, HttpRequest } from "#wire/client/http-client.ts";
import { ZonedUrl } from "#wire/client/zoned-url.ts";
import { MINTED_TOKEN } from "#wire/discovery/minted-token.ts";

export interface TokenService {
  /** The discovery URL. */
  readonly url: URL;
  readonly http: Pick<HttpClient, "request">;
  /** The limit for each request. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

const TIMEOUT_MS = 10_000;
const REFUSALS: Readonly<Record<number, string>> = { 404: "token_unknown", 409: "report_stale" };

/** Returns the URL at which quorate serves a `--discovery-token`. @param endpoint A URL of the service. */
export function urlOfV3Token(endpoint: string, token: string): URL {
  const path = token.split("/").filter(Boolean).map(encodeURIComponent).join("/");
  const folder = MINTED_TOKEN.test(path) ? "" : "v2/keys/_etcd/registry/";
  return new ZonedUrl(`${endpoint.replace(/\/+$/, "")}/${folder}${path}`);
}

/**
 * @returns the token's status.
 * @throws RefusedError token_unknown, report_stale, refused_by_service, or no_status for another kind of service.
 * @throws EnvironmentError if a retry may help.
 */
export async function askToken(
  { url, http, signal, timeoutMs = TIMEOUT_MS }: TokenService,
  query: string,
  request: Pick<HttpRequest, "method" | "headers" | "body">,
): Promise<JsonObject> {
  const target = new ZonedUrl(url.href, url);
  // The query of a discovery URL may be meant for a proxy.
  target.search = url.search === "" ? query : `${url.search}&${query}`;
  const { status, body } = await http.request(target, {
    ...request,
    timeoutMs,
    ...(signal && { signal }),
  });
  const json = parseJsonObject(body);
  if (status === 200 && Array.isArray(json?.["members"])) return json;
  const cause = typeof json?.["cause"] === "string" ? json["cause"] : undefined;
  if (status >= 500 || status === 429)
    throw new EnvironmentError(
      "service_unavailable",
      `${url.origin} is unavailable: ${cause ?? `HTTP ${status}`}`,
    );
  throw cause === undefined
    ? noStatus(url)
    : new RefusedError(REFUSALS[status] ?? "refused_by_service", cause);
}

export function noStatus(url: URL): RefusedError {
  return new RefusedError(
    "no_status",
    `${url.origin} does not accept reports from clusters; use a token from a current \`quorate serve\``,
  );
}

export function bearer(key: string | undefined): Record<string, string> {
  return key === undefined ? {} : { authorization: `Bearer ${key}` };
}
