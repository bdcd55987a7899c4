/** One process of the cluster: started, halted, killed and started again, with a log of its own. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { exitReason } from "./exit-reason.ts";

export type ChildState =
  | { readonly type: "running" }
  | { readonly type: "paused" }
  /** `exit code 1`, `killed by SIGKILL` */
  | { readonly type: "ended"; readonly reason: string; readonly errorLines: readonly string[] };

export interface ChildOptions {
  readonly name: string;
  readonly command: readonly string[];
  /** What it prints is appended. */
  readonly logFile: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Called whenever it has started or ended. */
  readonly changed: () => void;
}

/** As much of the end of a log as is looked at. */
const TAIL_BYTES = 64 * 1024;

export class Child {
  readonly name: string;
  readonly logFile: string;
  readonly #options: ChildOptions;
  #process: ChildProcess | undefined;
  #state: ChildState = { type: "ended", reason: "not started", errorLines: [] };
  #exited: Promise<void> = Promise.resolve();

  constructor(options: ChildOptions) {
    this.name = options.name;
    this.logFile = options.logFile;
    this.#options = options;
  }

  get state(): ChildState {
    return this.#state;
  }

  get wasStarted(): boolean {
    return this.#process !== undefined;
  }

  /** Of its process group; undefined when it does not run. */
  get group(): number | undefined {
    return this.#state.type === "ended" ? undefined : this.#process?.pid;
  }

  start(): void {
    const [program = "", ...args] = this.#options.command;
    const log = openSync(this.logFile, "a", 0o600);
    const began = statSync(this.logFile).size;
    // Detached: Ctrl-C is for us, who stop the members in good order; and what it starts ends with it.
    const child = spawn(program, args, {
      stdio: ["ignore", log, log],
      detached: true,
      env: this.#options.environment,
    });
    closeSync(log);
    this.#process = child;
    this.#state = { type: "running" };
    this.#exited = new Promise((resolve) => {
      const end = (reason: string, words: readonly string[]): void => {
        this.#state = { type: "ended", reason, errorLines: words };
        this.#options.changed();
        resolve();
      };
      child.once("error", ({ message }) => end(message, []));
      child.once("exit", (code, signal) => {
        // SIGKILL leaves no time for words.
        if (signal === "SIGKILL") end("killed by SIGKILL", []);
        else {
          const reason = signal === null ? `exit code ${code}` : `killed by ${signal}`;
          end(reason, exitReason(tailOf(this.logFile, began)));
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

  /** Resolves when it has ended. */
  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (this.#state.type === "ended") return;
    this.#send(signal);
    // What is halted hears nothing but SIGKILL.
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
