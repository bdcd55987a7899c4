/** Repeats a report, so that the token also follows changes that an operator makes by hand. */
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import type { Logger } from "#lib/log/logger.ts";

/** A round in which nothing has changed only reads. */
const INTERVAL_MS = 60_000;

/** Runs until `sleep` rejects, or the service turns out not to accept reports. A lasting failure is logged once. */
export async function keepReporting(
  report: () => Promise<unknown>,
  sleep: (ms: number) => Promise<void>,
  logger: Logger,
): Promise<void> {
  let failure: string | undefined;
  for (;;) {
    await sleep(INTERVAL_MS);
    try {
      await report();
      if (failure !== undefined) logger.info("reports reach the discovery service again");
      failure = undefined;
    } catch (error) {
      if (!(error instanceof RefusedError || error instanceof EnvironmentError)) throw error;
      if (error.code === "no_status") return;
      if (error.code !== failure)
        logger.warn("failed to report the members; retrying every minute", { error });
      failure = error.code;
    }
  }
}
