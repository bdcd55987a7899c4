/** Turns handler errors into responses: etcd's JSON for token paths, and plain text elsewhere. */
import { routePath } from "hono/route";
import { getErrorCode, RefusedError } from "#lib/errors.ts";
import { describeForClient } from "../registry/store.ts";
import { RetryLaterError, TokenGoneError } from "../rules/rejection.ts";
import { logFailure } from "../service/log-failure.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import { parseKeyNames } from "./key-path.ts";
import { getV2ErrorStatus, plainTextError, toV2ErrorName, V2Rejection } from "./v2-error.ts";

/**
 * Asks for a bearer token. A Basic challenge would make a browser remember the key, and then send it with requests that
 * other sites cause.
 */
const CHALLENGE = { "WWW-Authenticate": 'Bearer realm="quorate"' };

/** Converts any error on a token path to a V2Rejection, and logs it if the service is at fault. */
export function toV2Rejection(services: HttpServices, c: HttpContext, error: unknown): V2Rejection {
  if (error instanceof V2Rejection) return error;
  if (error instanceof TokenGoneError) {
    const isSigned = parseKeyNames(c.req.path)?.[0]?.kind === "signed";
    return new V2Rejection(
      toV2ErrorName(error.code),
      error.formatWithAdvice(services.urls.getBaseUrl(c), isSigned),
    );
  }
  if (error instanceof RefusedError)
    return new V2Rejection(toV2ErrorName(error.code), error.message, getErrorHeaders(error));
  const reason = logAndDescribe(services, `${c.req.method} /TOKEN`, error);
  // After a 5xx, a registering etcd would exit without printing the reason.
  if (c.req.method === "PUT") return new V2Rejection("notStored", reason);
  return new V2Rejection("unavailable", reason, { "Retry-After": "1" });
}

/**
 * Builds the response to an error outside the discovery protocol. It logs the route instead of the path, because a path
 * may contain a token.
 */
export function toPlainErrorResponse(services: HttpServices, c: HttpContext, error: unknown): Response {
  if (error instanceof V2Rejection)
    return plainTextError(getV2ErrorStatus(error.reason), error.message, error.headers);
  if (error instanceof RefusedError)
    return plainTextError(getV2ErrorStatus(toV2ErrorName(error.code)), error.message, getErrorHeaders(error));
  return plainTextError(503, logAndDescribe(services, `${c.req.method} ${routePath(c)}`, error), {
    "Retry-After": "1",
  });
}

function getErrorHeaders(error: RefusedError): Readonly<Record<string, string>> {
  if (error instanceof RetryLaterError) return { "Retry-After": String(error.retryAfterSeconds) };
  return error.code === "key_required" ? CHALLENGE : {};
}

function logAndDescribe({ logger }: HttpServices, request: string, error: unknown): string {
  if (isAbort(error)) return "the request ended before it was complete";
  logFailure(logger, request, error);
  return describeForClient(error);
}

/** Returns whether the client disconnected while sending its body. */
function isAbort(error: unknown): boolean {
  return (
    error instanceof Error &&
    (getErrorCode(error) === "ECONNRESET" ||
      error.name === "AbortError" ||
      error.message.includes("prematurely closed"))
  );
}
