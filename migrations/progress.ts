/** Logs how far a conversion has come, so that an operator can tell a large registry from a start that hangs. */
import type { Logger } from "pino";

const INTERVAL_MS = 2000;

/** Returns a function that takes the number of tokens that are done. It logs at its first call, and then at intervals. */
export function createProgressLog(logger: Logger, total: number): (done: number) => void {
  let loggedAt = Number.NEGATIVE_INFINITY;
  return (done) => {
    if (performance.now() - loggedAt < INTERVAL_MS) return;
    loggedAt = performance.now();
    logger.info({ done, total }, "converting the registry");
  };
}
