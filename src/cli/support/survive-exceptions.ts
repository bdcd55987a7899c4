/** Keeps a proxy running after a bug. A proxy has no log or store that an exception could corrupt. */
import { logBug } from "#lib/log/log-bug.ts";
import type { Logger } from "#lib/log/logger.ts";

/** From now on, an exception that no request handler catches is logged and does not end the process. */
export function surviveExceptions(logger: Logger): void {
  process.removeAllListeners("uncaughtException");
  process.on("uncaughtException", (error) => logBug(logger, "unknown", error));
}
