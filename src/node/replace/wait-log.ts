/** Says why a machine waits, without repeating the line for every poll. Pure. */

const REPEAT_MS = 30_000;

export interface JoinClock {
  /** Monotonic milliseconds. */
  readonly now: () => number;
  /** Rejects when the machine stops. */
  readonly sleep: (ms: number) => Promise<void>;
}

export interface JoinLogger {
  info(msg: string, fields: Readonly<Record<string, unknown>>): void;
}

export function waitLog(logger: JoinLogger, now: () => number): (reason: string) => void {
  let last = { reason: "", atMs: 0 };
  return (reason) => {
    if (reason === last.reason && now() - last.atMs < REPEAT_MS) return;
    last = { reason, atMs: now() };
    logger.info("waiting to join the cluster", { reason });
  };
}
