/** Real delays, for the duration of faults and the pace of load. */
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

/**
 * Calls `start` now and at every interval until `end`, and then waits for all calls. It does not wait between them,
 * because a slow server would otherwise reduce its own load, and a long stall would count as one slow request.
 */
export async function startEvery<T>(
  intervalMs: number,
  end: Promise<unknown>,
  start: (round: number) => Promise<T>,
): Promise<T[]> {
  const started = [start(0)];
  const interval = setInterval(() => started.push(start(started.length)), intervalMs);
  await end.finally(() => clearInterval(interval));
  return Promise.all(started);
}

export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
