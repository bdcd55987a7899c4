import { pause } from "#client/registration/token-protocol.ts";
import type { JoinClock } from "./rules/wait-log.ts";

/** Returns the real clock. Its `sleep` rejects with the signal's reason. */
export function createAbortableClock(signal: AbortSignal): JoinClock {
  return { now: () => performance.now(), sleep: (ms) => pause(ms, signal) };
}
