/** Logs an unexpected exception that ends one request but not the process. See "Failures" in docs/internals/architecture.md. */

import type { Logger } from "pino";
import { VERSION } from "../version.ts";
import { createThrottledLog } from "./throttled-log.ts";

/** The client gets no details, because they may contain paths or other clients' data. */
export const INTERNAL_ERROR = "internal error; see the server's log";

const logs = new WeakMap<Logger, ReturnType<typeof createThrottledLog>>();

/** Writes at most one line a second. @param request The method and path, without values or credentials. */
export function logBug(logger: Logger, request: string, error: unknown): void {
  const log = logs.get(logger) ?? createThrottledLog((fields, msg) => logger.error(fields, msg));
  logs.set(logger, log);
  log(
    {
      request,
      error,
      stacktrace: error instanceof Error ? error.stack : undefined,
      "quorate-version": VERSION,
      "node-version": process.version,
    },
    "a request failed unexpectedly; please report it",
  );
}
