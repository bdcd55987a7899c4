/**
 * A node's clock for v2 TTLs and JWTs, whose expiry is a date that members share. Leases, simple tokens and periodic
 * compaction use the monotonic clock instead. The engine reads this clock on every tick, so it notices each jump.
 */
import { ExpiryClock } from "./expiry-clock.ts";
import { type Logger, silentLogger } from "./log/logger.ts";

const TOLERANCE_MS = 1000;
/** Short, because v2 locks and JWTs outlive their time by this much after a real correction of the clock. */
const JUMP_SETTLES_MS = 60_000;

let jumpLogger = silentLogger;

/** One for the process, like the system clock. */
export const wallClock = new ExpiryClock({
  systemNow: () => Date.now(),
  monotonicNow: () => performance.now(),
  savedTime: undefined,
  toleranceMs: TOLERANCE_MS,
  settlesMs: JUMP_SETTLES_MS,
  onJump: (differenceMs) =>
    jumpLogger.warn(
      "the system clock jumped; expiry of v2 keys and JWTs ignores the jump until the new time proves stable",
      {
        "difference-ms": differenceMs,
        "wait-ms": JUMP_SETTLES_MS,
      },
    ),
});

/** Applies to all later jumps in this process. Until then, none is logged. */
export function logClockJumps(logger: Logger): void {
  jumpLogger = logger;
}
