/**
 * A log for a state that a peer can change arbitrarily often. The first line is written at once. After that, only the
 * latest line is written, once a second, so the log always ends with the current state.
 */

import type { Logger } from "pino";
import type { LogFields } from "#lib/log/log-entry.ts";

const INTERVAL_MS = 1_000;

export type DebouncedLog = (level: "info" | "warn", msg: string, fields: LogFields) => void;

export function createDebouncedLog(logger: Logger): DebouncedLog {
  let timer: NodeJS.Timeout | undefined;
  let last: (() => void) | undefined;
  const settle = (): void => {
    timer = undefined;
    const write = last;
    last = undefined;
    if (write === undefined) return;
    write();
    wait();
  };
  const wait = (): void => {
    timer = setTimeout(settle, INTERVAL_MS);
    timer.unref();
  };
  return (level, msg, fields) => {
    const write = (): void => logger[level](fields, msg);
    if (timer !== undefined) {
      last = write;
      return;
    }
    write();
    wait();
  };
}
