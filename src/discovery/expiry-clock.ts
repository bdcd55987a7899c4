/** The clock by which discovery tokens expire. Tokens live for days, so a jump must last an hour to be accepted. */
import { ExpiryClock, type ExpiryClockOptions } from "../lib/expiry-clock.ts";
import type { Logger } from "../lib/logger.ts";

const TOLERANCE_MS = 60_000;
const JUMP_SETTLES_MS = 3_600_000;

export function createExpiryClock(
  times: Pick<ExpiryClockOptions, "systemNow" | "monotonicNow" | "savedTime">,
  logger: Logger,
): ExpiryClock {
  return new ExpiryClock({
    ...times,
    toleranceMs: TOLERANCE_MS,
    settlesMs: JUMP_SETTLES_MS,
    onJump: (differenceMs) =>
      logger.warn(
        "the system clock jumped or the service was down; the difference expires no token until it has lasted",
        { "difference-ms": differenceMs, "wait-ms": JUMP_SETTLES_MS },
      ),
  });
}
