/**
 * Reports the service's state to systemd (`Type=notify`, sd_notify(3)). Node.js has no Unix datagram sockets, so we run
 * `systemd-notify`. That is a separate process, so the unit needs `NotifyAccess=all` unless it runs as root.
 */
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "../lib/logger.ts";

const TIMEOUT_MS = 5000;
/** With three pings per watchdog period, one may be lost or late. */
const PINGS_PER_WATCHDOG = 3;

export interface SystemdNotifier {
  /**
   * Resolves when it was told, or could not be; then the log says why. Never rejects. From `READY=1` on, signs of life
   * follow where the unit has `WatchdogSec=`: they end when the event loop stands still, and systemd ends the process.
   */
  tell(state: "READY=1" | "STOPPING=1"): Promise<void>;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** @param environment Without `NOTIFY_SOCKET` nobody wants to know. */
export function systemdNotifier(
  environment: Environment,
  logger: Logger,
  program = "systemd-notify",
): SystemdNotifier {
  if ((environment["NOTIFY_SOCKET"] ?? "") === "") return { tell: () => Promise.resolve() };

  /** @returns why it could not be told. */
  const send = (state: string): Promise<string | undefined> =>
    new Promise((resolve) => {
      const args = [`--pid=${process.pid}`, state];
      const options = { timeout: TIMEOUT_MS, env: { ...environment } };
      execFile(program, args, options, (error, _stdout, stderr) => {
        resolve(error === null ? undefined : stderr.trim() || error.message);
      });
    });
  const failed = (state: string, error: string): void =>
    logger.error("failed to notify systemd for readiness", {
      state,
      error,
      hint: "systemd-notify must be installed, and the unit needs NotifyAccess=all",
    });

  return {
    async tell(state) {
      logger.info("notifying init daemon", { state });
      const error = await send(state);
      if (error === undefined) logger.info("successfully notified init daemon", { state });
      else failed(state, error);
      const watchdogMs = watchdogMsOf(environment);
      if (state === "READY=1" && watchdogMs !== undefined)
        void keepTelling(watchdogMs / PINGS_PER_WATCHDOG, () => send("WATCHDOG=1"), failed);
    },
  };
}

/** Until the process ends, also while it stops. */
async function keepTelling(
  intervalMs: number,
  ping: () => Promise<string | undefined>,
  failed: (state: string, error: string) => void,
): Promise<never> {
  for (;;) {
    await pause(intervalMs, undefined, { ref: false });
    const error = await ping();
    if (error !== undefined) failed("WATCHDOG=1", error);
  }
}

/** Returns the watchdog period, or undefined if the watchdog is off. Source: sd_watchdog_enabled(3). */
function watchdogMsOf({ WATCHDOG_USEC: micros, WATCHDOG_PID: pid }: Environment): number | undefined {
  if (micros === undefined || !/^[1-9]\d*$/.test(micros)) return undefined;
  // The PID is our parent's if the launcher could not replace itself with this process.
  const isOurs = pid === undefined || [process.pid, process.ppid].includes(Number(pid));
  return isOurs ? Number(micros) / 1000 : undefined;
}
