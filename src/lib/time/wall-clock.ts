/**
 * A node's clock for v2 TTLs and JWTs, whose expiry is a date that members share. Leases, simple tokens and periodic
 * compaction use the monotonic clock instead. The engine reads this clock on every tick, so it notices each jump.
 */

import type { Logger } from "pino";
import { ExpiryClock } from "./expiry-clock.ts";

const TOLERANCE_MS = 1000;
/**
 * How long a jump must persist before it is accepted. It is short because, after a real correction of the clock, v2
 * locks and JWTs can expire this much too late.
 */
const JUMP_SETTLES_MS = 60_000;

let jumpLogger: Logger | undefined;

/** The process has a single instance, just as it has a single system clock. */
export const wallClock = new ExpiryClock({
  systemNow: () => Date.now(),
  monotonicNow: () => performance.now(),
  savedTime: undefined,
  toleranceMs: TOLERANCE_MS,
  settlesMs: JUMP_SETTLES_MS,
  onJump: (differenceMs) =>
    jumpLogger?.warn(
      { "difference-ms": differenceMs, "wait-ms": JUMP_SETTLES_MS },
      "the system clock jumped; expiry of v2 keys and JWTs ignores the jump until the new time proves stable",
    ),
});

/** Logs all later clock jumps in this process to `logger`. Until this is called, jumps are not logged. */
export function logClockJumps(logger: Logger): void {
  jumpLogger = logger;
}
