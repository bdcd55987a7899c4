/** Limits log lines that clients can trigger at will to one a second. */
import type { LogFields } from "./log-entry.ts";

const INTERVAL_MS = 1_000;

export type LogLine = (fields: LogFields, msg: string) => void;

/**
 * Returns a function that writes at most one line a second. Each line gets a `times` field with the number of calls
 * since the previous line.
 * @param clock Returns monotonic milliseconds.
 */
export function createThrottledLog(write: LogLine, clock: () => number = () => performance.now()): LogLine {
  let writtenAt = Number.NEGATIVE_INFINITY;
  let times = 0;
  return (fields, msg) => {
    times++;
    const now = clock();
    if (now - writtenAt < INTERVAL_MS) return;
    write({ ...fields, times }, msg);
    writtenAt = now;
    times = 0;
  };
}
