/** Repeats the check that a member could be replaced until it passes, and decides which failures are faults. */
import type { ErrorCode } from "#lib/error-codes.ts";
import { isExpectedError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { FaultListener } from "./keep-reporting.ts";

const RETRY_MS = { quick: 5000, slow: 60_000 };
/** A failure that a busy or starting cluster can also cause counts after this many attempts in a row. */
const ATTEMPTS_MIN = 6;

/**
 * Retries `check` until it passes, and reports lasting failures to `onFault`.
 * @throws the errors of `sleep`, and unexpected errors of `check`.
 */
export async function watchHealing(
  check: () => Promise<void>,
  sleep: (ms: number) => Promise<void>,
  logger: Logger,
  onFault: FaultListener,
): Promise<void> {
  let logged: ErrorCode | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      await check();
      if (logged !== undefined) logger.info("a new machine with these settings can now replace a member");
      return onFault(undefined);
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      const { code, problem, advice } = error;
      // A lost quorum says nothing about the settings, so it does not count as an attempt.
      if (code === "no_leader") attempts = 0;
      else if (code !== "unavailable" || attempts >= ATTEMPTS_MIN) {
        onFault({ code, problem, advice });
        if (code !== logged)
          logger.warn("a new machine with these settings could not replace a member", {
            reason: error.message,
          });
        logged = code;
      }
    }
    await sleep(logged === undefined ? RETRY_MS.quick : RETRY_MS.slow);
  }
}
