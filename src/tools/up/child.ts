/** One process of the cluster, with its own log file. It can be paused, killed and restarted. */

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { exitReason } from "./exit-reason.ts";
import type { ProcessState } from "./process-state.ts";

type ChildState = { readonly type: "running" } | Extract<ProcessState, { type: "paused" | "ended" }>;

export interface ChildOptions {
  readonly name: string;
  readonly command: readonly string[];
  /** The process's output is appended to this file. */
  readonly logFile: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Called whenever the process has started or exited. */
  readonly changed: () => void;
}

/** Only this much of the log's end is searched for the exit reason. */
const TAIL_BYTES = 64 * 1024;

export class Child {
  readonly name: string;
  readonly #options: ChildOptions;
  #process: ChildProcess | undefined;
  #state: ChildState = { type: "ended", reason: "not started", errorLines: [] };
  #exited: Promise<void> = Promise.resolve();

  constructor(options: ChildOptions) {
    this.name = options.name;
    this.#options = options;
  }

  get state(): ChildState {
    return this.#state;
  }

  /** The ID of the process group, or undefined if the process has exited. */
  get group(): number | undefined {
    return this.#state.type === "ended" ? undefined : this.#process?.pid;
  }

  start(): void {
    const { command, logFile, environment: env } = this.#options;
    const [program = "", ...args] = command;
    const log = openSync(logFile, "a", 0o600);
    const logOffset = statSync(logFile).size;
    // In its own process group, the child does not get Ctrl-C, and our signals also reach its children.
    const child = spawn(program, args, { stdio: ["ignore", log, log], detached: true, env });
    closeSync(log);
    this.#process = child;
    this.#state = { type: "running" };
    this.#exited = new Promise((resolve) => {
      const end = (reason: string, errorLines: readonly string[]): void => {
        this.#state = { type: "ended", reason, errorLines };
        this.#options.changed();
        resolve();
      };
      child.once("error", ({ message }) => end(message, []));
      child.once("exit", (code, signal) => {
        // A process logs nothing about SIGKILL.
        if (signal === "SIGKILL") end("killed by SIGKILL", []);
        else {
          const reason = signal === null ? `exit code ${code}` : `killed by ${signal}`;
          end(reason, exitReason(tailOf(logFile, logOffset)));
        }
      });
    });
    this.#options.changed();
  }

  pause(): void {
    this.#send("SIGSTOP");
    this.#state = { type: "paused" };
  }

  resume(): void {
    this.#send("SIGCONT");
    this.#state = { type: "running" };
  }

  /** Resolves when the process has exited. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (this.#state.type === "ended") return;
    this.#send(signal);
    // A stopped process handles no signal but SIGKILL.
    if (this.#state.type === "paused") this.resume();
    await this.#exited;
  }

  #send(signal: NodeJS.Signals): void {
    const { group } = this;
    if (group !== undefined) process.kill(-group, signal);
  }
}

function tailOf(file: string, from: number): string {
  const size = statSync(file).size;
  const start = Math.max(from, size - TAIL_BYTES);
  const bytes = Buffer.alloc(size - start);
  const open = openSync(file, "r");
  try {
    readSync(open, bytes, 0, bytes.length, start);
  } finally {
    closeSync(open);
  }
  return bytes.toString();
}
