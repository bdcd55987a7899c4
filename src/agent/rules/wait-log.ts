/** Says why a machine waits and for how long, without repeating the line for every poll. Pure. */

import { formatDuration } from "#lib/flags/flags.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";

/**
 * The limits of the pause between two identical log lines. The pause grows for an unchanged reason, and shrinks as a
 * countdown nears its end.
 */
const COUNTDOWN_MS = { min: 10_000, max: 60_000 };
const REPEAT_MS = { min: 30_000, max: 600_000 };

export interface JoinClock {
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Rejects when the machine stops. */
  readonly sleep: (ms: number) => Promise<void>;
}

export interface JoinLogger {
  info(fields: LogFields, msg: string): void;
  /** Receives every reason to wait, including repeats that are not logged. */
  readonly onWait?: (reason: string, leftMs?: number) => void;
}

/** @param leftMs The time until the wait ends, if that is known. */
export type WaitLog = (reason: string, leftMs?: number) => void;

/**
 * Returns a function that logs a reason to wait, and suppresses frequent repeats.
 * @param now Monotonic milliseconds.
 * @param msg The log message. The reason goes into its `reason` field.
 */
export function createWaitLog(
  logger: JoinLogger,
  now: () => number,
  msg: string = MSG.waitingToJoin,
): WaitLog {
  let last = { key: "", sinceMs: 0, nextMs: 0 };
  return (reason, leftMs) => {
    logger.onWait?.(reason, leftMs && Math.ceil(leftMs));
    const key = `${leftMs === undefined} ${reason}`;
    const nowMs = now();
    if (key === last.key && nowMs < last.nextMs) return;
    const sinceMs = key === last.key ? last.sinceMs : nowMs;
    const waitedMs = nowMs - sinceMs;
    const { min, max } = leftMs === undefined ? REPEAT_MS : COUNTDOWN_MS;
    const pauseMs = leftMs === undefined ? waitedMs : leftMs / 2;
    last = { key, sinceMs, nextMs: nowMs + Math.min(max, Math.max(min, pauseMs)) };
    if (leftMs !== undefined) logger.info({ reason, remaining: formatWholeSeconds(leftMs) }, msg);
    else logger.info({ reason, waited: waitedMs === 0 ? undefined : formatWholeSeconds(waitedMs) }, msg);
  };
}

function formatWholeSeconds(ms: number): string {
  return formatDuration(Math.max(1, Math.round(ms / 1000)) * 1000);
}
