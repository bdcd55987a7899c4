/**
 * For what may change its state as often as a peer likes: the first line is written at once, and of those that follow
 * within a second only the last, when it is over. So the log ends with how things are.
 */
import type { LogFields, Logger } from "../../lib/logger.ts";

const INTERVAL_MS = 1_000;

export type SettledLog = (level: "info" | "warn", msg: string, fields: LogFields) => void;

export function settledLog(logger: Logger): SettledLog {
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
    const write = (): void => logger[level](msg, fields);
    if (timer !== undefined) {
      last = write;
      return;
    }
    write();
    wait();
  };
}
