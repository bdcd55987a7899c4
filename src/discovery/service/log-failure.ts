/** Logs why a request failed through no fault of its client. No such failure stops the service. */

import type { Logger } from "pino";
import { EnvironmentError } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { isOutage } from "../registry/store.ts";

/**
 * Each logger writes at most one line a second, because a full disk fails every request, and the log may be on that
 * disk.
 */
const logs = new WeakMap<Logger, ReturnType<typeof createThrottledLog>>();

/** @param request A description of the request. It must not contain a token. */
export function logFailure(logger: Logger, request: string, error: unknown): void {
  if (isOutage(error)) return;
  if (!(error instanceof EnvironmentError)) {
    logBug(logger, request, error);
    return;
  }
  const log = logs.get(logger) ?? createThrottledLog((fields, msg) => logger.error(fields, msg));
  logs.set(logger, log);
  log({ request, error, code: error.code }, "a request failed");
}
