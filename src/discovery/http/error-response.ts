/** Turns handler errors into responses: etcd's JSON for token paths, and plain text elsewhere. */
import { routePath } from "hono/route";
import { codeOf, RefusedError } from "#lib/errors.ts";
import { clientMessageOf } from "../registry/store.ts";
import { RetryLaterError, TokenGoneError } from "../rules/refusal.ts";
import { logFailure } from "../service/log-failure.ts";
import type { HttpContext } from "./context.ts";
import { keyNamesOf } from "./key-path.ts";
import type { HttpServices } from "./services.ts";
import { errorNameOf, plainError, statusOf, V2Refusal } from "./v2-error.ts";

/** A Basic challenge would make a browser remember the key, and then send it with the requests of other sites. */
const CHALLENGE = { "WWW-Authenticate": 'Bearer realm="quorate"' };

/** Converts any error on a token path to a V2Rejection, and logs it if the service is at fault. */
export function refusalOf(services: HttpServices, c: HttpContext, error: unknown): V2Refusal {
  if (error instanceof V2Refusal) return error;
  if (error instanceof TokenGoneError) {
    const isSigned = keyNamesOf(c.req.path)?.[0]?.kind === "signed";
    return new V2Refusal(errorNameOf(error.code), error.messageWithAdvice(services.urls.baseOf(c), isSigned));
  }
  if (error instanceof RefusedError)
    return new V2Refusal(errorNameOf(error.code), error.message, headersFor(error));
  const reason = reasonOf(services, `${c.req.method} /TOKEN`, error);
  // After a 5xx, a registering etcd would exit without printing the reason.
  if (c.req.method === "PUT") return new V2Refusal("notStored", reason);
  return new V2Refusal("unavailable", reason, { "Retry-After": "1" });
}

/**
 * Builds the response to an error outside the discovery protocol. It logs the route instead of the path, because a path
 * may contain a token.
 */
export function plainFailure(services: HttpServices, c: HttpContext, error: unknown): Response {
  if (error instanceof V2Refusal) return plainError(statusOf(error.reason), error.message, error.headers);
  if (error instanceof RefusedError)
    return plainError(statusOf(errorNameOf(error.code)), error.message, headersFor(error));
  return plainError(503, reasonOf(services, `${c.req.method} ${routePath(c)}`, error), {
    "Retry-After": "1",
  });
}

function headersFor(error: RefusedError): Readonly<Record<string, string>> {
  if (error instanceof RetryLaterError) return { "Retry-After": String(error.retryAfterSeconds) };
  return error.code === "key_required" ? CHALLENGE : {};
}

function reasonOf({ logger }: HttpServices, request: string, error: unknown): string {
  if (isAbort(error)) return "the request ended before it was complete";
  logFailure(logger, request, error);
  return clientMessageOf(error);
}

/** Returns whether the client disconnected while sending its body. */
function isAbort(error: unknown): boolean {
  return (
    error instanceof Error &&
    (codeOf(error) === "ECONNRESET" ||
      error.name === "AbortError" ||
      error.message.includes("prematurely closed"))
  );
}
