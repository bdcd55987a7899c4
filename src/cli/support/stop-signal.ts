/** Handles the signals that stop a server. */

import type { Logger } from "pino";
import { MSG } from "#lib/log/log-messages.ts";

export const STOP_SIGNALS = ["SIGTERM", "SIGINT"] as const;

/** A second signal within this time is a duplicate of the first. */
const DUPLICATE_MS = 500;

/**
 * Waits for SIGTERM or SIGINT.
 *
 * A terminal sends Ctrl-C to the whole process group, and `npm start` also forwards it, so it arrives twice within
 * milliseconds. Only a later signal means that the user does not want to wait.
 * @param onRepeat Called with such a later signal.
 * @param now Returns monotonic milliseconds.
 */
export function waitForStopSignal(
  onRepeat: (signal: NodeJS.Signals) => void,
  now: () => number = () => performance.now(),
): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    let first: number | undefined;
    const onSignal = (signal: NodeJS.Signals): void => {
      if (first === undefined) {
        first = now();
        resolve(signal);
      } else if (now() - first >= DUPLICATE_MS) {
        onRepeat(signal);
      }
    };
    for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
  });
}

/** Logs the signal with the same message as etcd. */
export function logSignal(signal: NodeJS.Signals, logger: Logger): void {
  const name = signal === "SIGTERM" ? "terminated" : "interrupt";
  logger.child({ caller: "cli/support/stop-signal" }).info({ signal: name }, MSG.signalReceived);
}

/**
 * Re-raises the signal, so that the parent sees what ended the process. PID 1 in a container does not receive such
 * signals, and exits with 0 instead. Source: etcd `pkg/osutil/interrupt_unix.go`.
 */
export function endBySignal(signal: NodeJS.Signals): never {
  process.removeAllListeners(signal);
  if (process.pid !== 1) process.kill(process.pid, signal);
  process.exit(0);
}
