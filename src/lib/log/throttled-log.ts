/** Limits log lines that clients can trigger at will to one a second. */
import type { LogFields } from "./log-entry.ts";

const INTERVAL_MS = 1_000;

/**
 * Returns a function that writes at most one line a second. Each line gets a `times` field with the number of calls
 * since the previous line.
 * @param clock Returns monotonic milliseconds.
 */
export function createThrottledLog(
  write: (msg: string, fields: LogFields) => void,
  clock: () => number = () => performance.now(),
): (msg: string, fields?: LogFields) => void {
  let writtenAt = Number.NEGATIVE_INFINITY;
  let times = 0;
  return (msg, fields) => {
    times++;
    const now = clock();
    if (now - writtenAt < INTERVAL_MS) return;
    write(msg, { ...fields, times });
    writtenAt = now;
    times = 0;
  };
}
