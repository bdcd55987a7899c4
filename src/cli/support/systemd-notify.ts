/**
 * Reports the service's state to systemd (`Type=notify`, sd_notify(3)). Node.js has no Unix datagram sockets, so we run
 * `systemd-notify`. That is a separate process, so the unit needs `NotifyAccess=all` unless it runs as root.
 */
import { execFile } from "node:child_process";
import { setTimeout as pause } from "node:timers/promises";
import type { Logger } from "pino";
import type { Environment } from "#lib/flags/parse.ts";
import { hideSecrets } from "#lib/hide-secrets.ts";
import { toPrintable } from "#lib/terminal/printable.ts";

const TIMEOUT_MS = 5000;
/** With three pings per watchdog period, it does not matter if one is lost or late. */
const PINGS_PER_WATCHDOG = 3;

/** Does nothing unless `NOTIFY_SOCKET` is set. */
export class SystemdNotifier {
  readonly #environment: Environment;
  readonly #logger: Logger;
  readonly #program: string;
  /** `quorate join` sets MAINPID for its child, as systemd does for the other processes of a unit. */
  readonly #mainPid: number;
  /** Keeps the changes of the status in order, although each one is a process of its own. */
  #lastStatus: Promise<unknown> = Promise.resolve();

  constructor(environment: Environment, logger: Logger, program = "systemd-notify") {
    this.#environment = environment;
    this.#logger = logger;
    this.#program = program;
    this.#mainPid = Number(environment["MAINPID"]) || process.pid;
  }

  /**
   * Reports a state. It logs a failure and never rejects. `READY=1` also starts the pings for a unit with
   * `WatchdogSec=`. A blocked event loop stops the pings, and systemd then kills the process.
   */
  async notify(state: "READY=1" | "STOPPING=1"): Promise<void> {
    if ((this.#environment["NOTIFY_SOCKET"] ?? "") === "") return;
    // Only the main process reports a stop. An agent also stops its member for a recovery, and systemd must not stop
    // the unit then.
    if (state === "STOPPING=1" && this.#mainPid !== process.pid) return;
    this.#logger.info({ state }, "notifying init daemon");
    if (await this.#send(state)) this.#logger.info({ state }, "successfully notified init daemon");
    if (state === "READY=1") this.startWatchdog();
  }

  /** Reports readiness after `delayMs`, if this process still runs. A child may have reported it earlier, which does no harm. */
  notifyReadyAfter(delayMs: number): void {
    if (this.#environment["NOTIFY_SOCKET"]) setTimeout(() => void this.#send("READY=1"), delayMs).unref();
  }

  /**
   * Shows a failure in `systemctl status`, or removes it. A failure also ends the unit's start, because the process
   * stays, and `systemctl restart` would otherwise never return.
   */
  notifyFailure(text: string | undefined): void {
    if (!this.#environment["NOTIFY_SOCKET"]) return;
    const states = text === undefined ? ["STATUS="] : ["READY=1", `STATUS=${toPrintable(hideSecrets(text))}`];
    this.#lastStatus = this.#lastStatus.then(() => this.#send(...states));
  }

  /** Starts the pings without reporting readiness. Does nothing unless the unit has `WatchdogSec=`. */
  startWatchdog(): void {
    const watchdogMs = readWatchdogMs(this.#environment);
    if (watchdogMs !== undefined) void this.#ping(watchdogMs / PINGS_PER_WATCHDOG);
  }

  /** Pings until the process exits, which includes the shutdown. */
  async #ping(intervalMs: number): Promise<never> {
    for (;;) {
      await pause(intervalMs, undefined, { ref: false });
      await this.#send("WATCHDOG=1");
    }
  }

  /** Resolves to true on success. */
  #send(...states: readonly string[]): Promise<boolean> {
    const options = { timeout: TIMEOUT_MS, env: { ...this.#environment } };
    return new Promise((resolve) => {
      execFile(this.#program, [`--pid=${this.#mainPid}`, ...states], options, (error, _stdout, stderr) => {
        if (error !== null) {
          this.#logger.error(
            {
              state: states[0],
              error: stderr.trim() || error.message,
              hint: "systemd-notify must be installed, and the unit needs NotifyAccess=all",
            },
            "failed to notify systemd for readiness",
          );
        }
        resolve(error === null);
      });
    });
  }
}

/** Returns the watchdog period, or undefined if the watchdog is off. Source: sd_watchdog_enabled(3). */
export function readWatchdogMs({
  WATCHDOG_USEC: micros,
  WATCHDOG_PID: pid,
}: Environment): number | undefined {
  if (micros === undefined || !/^[1-9]\d*$/.test(micros)) return undefined;
  // The PID is our parent's if the launcher could not replace itself with this process.
  const isOurs = pid === undefined || [process.pid, process.ppid].includes(Number(pid));
  return isOurs ? Number(micros) / 1000 : undefined;
}
