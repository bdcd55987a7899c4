/** What went wrong in a handler, as the answer to it: below a token in etcd's JSON, elsewhere in plain words. */
import { EnvironmentError, InvariantError, RefusedError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import { PutOffError } from "../refusal.ts";
import { clientMessageOf } from "../store.ts";
import type { HttpContext, HttpServices } from "./context.ts";
import { errorNameOf, plainError, statusOf, V2Refusal, v2Error } from "./v2-error.ts";

/** @throws InvariantError: our own bug stops the process. */
export function tokenFailure(services: HttpServices, c: HttpContext, error: unknown): Response {
  const { reason, message, headers } = refusalOf(services, c, error);
  return v2Error(reason, message, services.discovery.index, headers);
}

/** What a failure below a token is told as. @throws InvariantError: our own bug stops the process. */
export function refusalOf(services: HttpServices, c: HttpContext, error: unknown): V2Refusal {
  if (error instanceof V2Refusal) return error;
  if (error instanceof PutOffError) {
    const headers = { "Retry-After": String(error.retryAfterSeconds) };
    return new V2Refusal(errorNameOf(error.code), error.message, headers);
  }
  if (error instanceof RefusedError) return new V2Refusal(errorNameOf(error.code), error.message);
  const reason = reasonOf(services, error);
  // A 5xx here would make the etcd that registers exit without printing the reason.
  if (c.req.method === "PUT") return new V2Refusal("notStored", reason);
  return new V2Refusal("unavailable", reason, { "Retry-After": "1" });
}

/** @throws InvariantError: our own bug stops the process. */
export function plainFailure(services: HttpServices, error: unknown): Response {
  if (error instanceof V2Refusal) return plainError(statusOf(error.reason), error.message, error.headers);
  if (error instanceof RefusedError) return plainError(statusOf(errorNameOf(error.code)), error.message);
  return plainError(503, reasonOf(services, error), { "Retry-After": "1" });
}

function reasonOf({ logger }: HttpServices, error: unknown): string {
  if (error instanceof InvariantError) {
    // Out of the handler's promise, so that nothing on the way catches it.
    setImmediate(() => {
      throw error;
    });
    return "internal error";
  }
  if (error instanceof EnvironmentError) {
    failureLogOf(logger)("a request failed", { error, code: error.code });
    return clientMessageOf(error);
  }
  if (isAbort(error)) return "the request ended before it was complete";
  logger.error("a request failed unexpectedly", {
    error,
    stack: error instanceof Error ? error.stack : undefined,
  });
  return "internal error";
}

/** A full disk fails every request, and the log may be on that disk: a line a second. */
function failureLogOf(logger: Logger): ReturnType<typeof throttledLog> {
  let log = failureLogs.get(logger);
  if (log === undefined) {
    log = throttledLog((msg, fields) => logger.error(msg, fields));
    failureLogs.set(logger, log);
  }
  return log;
}

const failureLogs = new WeakMap<Logger, ReturnType<typeof throttledLog>>();

/** The client closed the connection in the middle of its body: nobody reads the answer. */
function isAbort(error: unknown): boolean {
  return (
    error instanceof Error &&
    ((error as NodeJS.ErrnoException).code === "ECONNRESET" ||
      error.name === "AbortError" ||
      error.message.includes("prematurely closed"))
  );
}
