/** One process of the cluster, with its own log file. It can be paused, killed and restarted. */

import type { ChildProcess } from "node:child_process";
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { parseJsonObject } from "#lib/json-object.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { extractExitReason } from "./exit-reason.ts";
import type { ProcessState } from "./process-state.ts";
import { sendSignal } from "./reaper.ts";

type ChildState = { readonly type: "running" } | Extract<ProcessState, { type: "paused" | "ended" }>;

export interface ChildOptions {
  readonly name: string;
  readonly command: readonly string[];
  /** Whether the command is `quorate join`, whose member runs in the same process group. */
  readonly isAgent: boolean;
  /** The process's output is appended to this file. */
  readonly logFile: string;
  /** Starts the command in its own process group, with its output going to the descriptor `log`. */
  readonly spawn: (log: number) => ChildProcess;
}

/** Only this much of the log's end is searched for the exit reason. */
const TAIL_BYTES = 64 * 1024;
/**
 * The service, members and proxies log one of these lines after they have bound their ports. The last one is from the
 * proxy of etcd 3.4.
 */
const READY_LINES = [
  MSG.serviceReady,
  MSG.memberReady,
  MSG.proxyReady,
  MSG.proxyListening,
  "listening for client requests",
];
/** Matches the flags that can keep the ready line out of the log. */
const LOG_FLAG = /^--?log-(?:level|output|package-levels)/;

export class Child {
  readonly name: string;
  readonly #options: ChildOptions;
  #process: ChildProcess | undefined;
  #state: ChildState = { type: "ended", reason: "not started", errorLines: [] };
  #exited: Promise<void> = Promise.resolve();
  #logOffset = 0;
  #ownsPorts = false;

  constructor(options: ChildOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get state(): ChildState {
    return this.#state;
  }

  /**
   * Whether the process runs and has bound its ports. Until then, a response on those ports may come from another
   * program.
   */
  isListening(): boolean {
    if (this.#state.type !== "running") return false;
    this.#ownsPorts ||= hasReadyLine(this.#readTail(Infinity));
    return this.#ownsPorts;
  }

  /**
   * Stops an agent whose member has failed before it bound its ports. The agent would keep trying, and whoever waits for
   * the start would only learn of the error from a timeout.
   */
  async endIfMemberFailed(): Promise<void> {
    if (!this.#options.isAgent || this.#state.type !== "running" || this.isListening()) return;
    const line = this.readLog()
      .split("\n")
      .findLast((each) => each.includes(MSG.memberFailed));
    const { error, attempts } = parseJsonObject(line ?? "") ?? {};
    // The first failure may have been a kill.
    if (typeof error !== "string" || attempts === 1) return;
    await this.end("SIGTERM");
    this.#state = { type: "ended", reason: "its member does not start", errorLines: [error] };
  }

  /** Returns the last warnings and errors since the process started. */
  readErrorLines(): readonly string[] {
    return extractExitReason(this.readLog());
  }

  /** Returns the end of the log since the process started. */
  readLog(): string {
    return this.#readTail(TAIL_BYTES);
  }

  start(): void {
    const { command, isAgent, logFile, spawn } = this.#options;
    const log = openSync(logFile, "a", 0o600);
    this.#logOffset = statSync(logFile).size;
    const child = spawn(log);
    closeSync(log);
    child.unref();
    this.#process = child;
    this.#state = { type: "running" };
    this.#ownsPorts = command.some((word) => LOG_FLAG.test(word));
    this.#exited = new Promise((resolve) => {
      const end = (reason: string, errorLines: readonly string[]): void => {
        this.#state = { type: "ended", reason, errorLines };
        resolve();
      };
      child.once("error", ({ message }) => end(message, []));
      child.once("exit", (code, signal) => {
        // Without `setpriv`, as on macOS, a member outlives an agent that has crashed.
        if (isAgent) this.#send("SIGKILL");
        // A process cannot log anything about SIGKILL, so its last lines would not explain the exit.
        const lines = signal === "SIGKILL" ? [] : this.readErrorLines();
        end(signal === null ? `exit code ${code}` : `killed by ${signal}`, lines);
      });
    });
  }

  pause(): void {
    this.#send("SIGSTOP");
    this.#state = { type: "paused" };
  }

  resume(): void {
    this.#send("SIGCONT");
    this.#state = { type: "running" };
  }

  /** Sends the signal, and resolves when the process has exited. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (this.#state.type === "ended") return;
    this.#process?.ref();
    // Signal only the agent, which stops its member itself. Signalling the group would give a node a second signal,
    // which makes it exit at once.
    if (this.#options.isAgent && signal === "SIGTERM") this.#process?.kill(signal);
    else this.#send(signal);
    // A stopped process handles no signal but SIGKILL.
    if (this.#state.type === "paused") this.resume();
    await this.#exited;
  }

  #send(signal: NodeJS.Signals): void {
    const pid = this.#process?.pid;
    if (pid !== undefined) sendSignal(-pid, signal);
  }

  /** Returns the end of the log since the last start, or "" if the file has been deleted. */
  #readTail(bytesMax: number): string {
    const { logFile } = this.#options;
    const size = statSync(logFile, { throwIfNoEntry: false })?.size ?? 0;
    const start = Math.max(this.#logOffset, size - bytesMax);
    if (start >= size) return "";
    const bytes = Buffer.alloc(size - start);
    const open = openSync(logFile, "r");
    try {
      readSync(open, bytes, 0, bytes.length, start);
    } finally {
      closeSync(open);
    }
    return bytes.toString();
  }
}

function hasReadyLine(log: string): boolean {
  return READY_LINES.some((line) => log.includes(line));
}
