/** The clock by which tokens expire. */
import { ExpiryClock, type ExpiryClockOptions } from "#lib/expiry-clock.ts";
import type { Logger } from "#lib/log/logger.ts";

const TOLERANCE_MS = 60_000;
/** A clock jump must last this long before it can expire any token. Tokens live for days, so the delay does no harm. */
const JUMP_SETTLES_MS = 3_600_000;

export function createTokenClock(
  times: Pick<ExpiryClockOptions, "systemNow" | "monotonicNow" | "savedTime">,
  logger: Logger,
): ExpiryClock {
  const onJump = (differenceMs: number, isDowntime: boolean): void => {
    const fields = { "difference-ms": differenceMs, "wait-ms": JUMP_SETTLES_MS };
    if (isDowntime)
      logger.info(
        "tokens that expired during the downtime are kept for another hour, in case the clock is wrong",
        fields,
      );
    else
      logger.warn(
        "the system clock jumped; token expiry ignores the jump until the new time proves stable",
        fields,
      );
  };
  return new ExpiryClock({ ...times, toleranceMs: TOLERANCE_MS, settlesMs: JUMP_SETTLES_MS, onJump });
}
