/** A token's `?status`, which only quorate serves. */
import { RefusedError } from "#lib/errors.ts";
import { type JsonObject, parseJsonObject } from "#lib/json-object.ts";
import { isTemporary, send, type TokenService, toServiceError } from "./token-service.ts";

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

export function createNoStatusError(url: URL): RefusedError {
  return new RefusedError("no_status", `${url.origin} does not show the status of tokens`, {
    advice: "use a token from a current `quorate serve`",
  });
}
