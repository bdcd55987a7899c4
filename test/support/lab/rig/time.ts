/** Real delays, for the duration of faults and the pauses between requests. */
import { setTimeout as timer } from "node:timers/promises";

/**
 * Waits for `ms`.
 * @param signal Ends the wait early, without an error.
 */
export async function pause(ms: number, signal?: AbortSignal): Promise<void> {
  try {
    await timer(ms, undefined, signal === undefined ? {} : { signal });
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  }
}
