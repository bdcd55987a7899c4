/** A running process, with ways to wait for its output and its exit. */
import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** The default time limit for expected output or an exit. */
export const WAIT_TIMEOUT_MS = 60_000;
/** The time limit for a program that downloads, builds or computes. */
export const LONG_WAIT_TIMEOUT_MS = 240_000;
/** The time between SIGTERM and SIGKILL. */
const STOP_GRACE_MS = 10_000;
/** The number of output lines in a failure message. */
const TAIL_LINES = 30;
const TAIL_COLUMNS = 400;

interface ProgramOptions {
  readonly env: NodeJS.ProcessEnv;
  readonly cwd: string;
  /** The time limit of `waitForOutput` and `waitForExit`. */
  readonly patienceMs: number;
  readonly hasChannel: boolean;
}

export class Program {
  readonly name: string;
  readonly exited: Promise<Exit>;
  /** Standard output and error, in the order of writing. */
  output = "";
  readonly #child: ChildProcess;
  readonly #patienceMs: number;
  readonly #waiting = new Set<() => void>();
  #exit: Exit | undefined;

  constructor(
    name: string,
    command: string,
    args: readonly string[],
    { env, cwd, patienceMs, hasChannel }: ProgramOptions,
  ) {
    this.name = name;
    this.#patienceMs = patienceMs;
    // Two pipes could be read in any order, and Node cannot give a child one pipe for both outputs.
    const merged = ["-c", 'exec "$@" 2>&1', "sh", command, ...args];
    this.#child = spawn("/bin/sh", merged, {
      cwd,
      env,
      stdio: ["ignore", "pipe", "ignore", ...(hasChannel ? (["ipc"] as const) : [])],
      serialization: "advanced",
    });
    this.#child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      this.output += text;
      this.#wake();
    });
    this.exited = new Promise((resolve) => {
      const end = (exit: Exit): void => {
        this.#exit = exit;
        resolve(exit);
        this.#wake();
      };
      this.#child.on("error", (error) => {
        this.output += `${error.message}\n`;
        end({ code: null, signal: null });
      });
      // Unlike "exit", "close" fires after the output is complete.
      this.#child.on("close", (code, signal) => end({ code, signal }));
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Node's channel for messages, if the program was started with one. */
  get channel(): Pick<ChildProcess, "send" | "on"> {
    return this.#child;
  }

  /** The IDs of the processes that its main thread has started, and that still run. */
  get children(): readonly number[] {
    const list = readFileSync(`/proc/${this.pid}/task/${this.pid}/children`, "utf8");
    return list.split(" ").filter(Boolean).map(Number);
  }

  get running(): boolean {
    return this.#exit === undefined;
  }

  /** Returns the last lines, for a failure message. */
  tail(): string {
    const lines = this.output.trimEnd().split("\n").slice(-TAIL_LINES);
    return [`--- ${this.name}`, ...lines.map((line) => line.slice(0, TAIL_COLUMNS))].join("\n");
  }

  /**
   * Waits until the output matches `pattern`. @param from The offset at which to start (see `mark`).
   * @throws Error if the program exits or its time limit passes first.
   */
  async waitForOutput(pattern: RegExp, from = 0): Promise<RegExpExecArray> {
    const deadline = AbortSignal.timeout(this.#patienceMs);
    for (;;) {
      const found = pattern.exec(this.output.slice(from));
      if (found !== null) return found;
      if (this.#exit !== undefined) throw new Error(`${this.name} ended without ${pattern}\n${this.tail()}`);
      if (deadline.aborted)
        throw new Error(`${this.name} did not say ${pattern} in ${this.#patienceMs} ms\n${this.tail()}`);
      await this.#waitForChange(deadline);
    }
  }

  /** Calls `listener` with all further output. */
  follow(listener: (text: string) => void): void {
    this.#child.stdout?.on("data", listener);
  }

  /** Returns the current output offset, for a later `waitForOutput`. */
  mark(): number {
    return this.output.length;
  }

  /**
   * Waits for the program to exit.
   * @throws Error if the time limit passes first.
   */
  async waitForExit(): Promise<Exit> {
    const deadline = AbortSignal.timeout(this.#patienceMs);
    while (this.#exit === undefined) {
      if (deadline.aborted)
        throw new Error(`${this.name} did not end in ${this.#patienceMs} ms\n${this.tail()}`);
      await this.#waitForChange(deadline);
    }
    return this.#exit;
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends `signal`, and SIGKILL if the process does not exit in time. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<Exit> {
    this.kill(signal);
    const timer = setTimeout(() => this.kill("SIGKILL"), STOP_GRACE_MS);
    const exit = await this.exited;
    clearTimeout(timer);
    return exit;
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
  }

  /** Resolves with the next output, the end, or the deadline. */
  async #waitForChange(deadline: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        deadline.removeEventListener("abort", wake);
        resolve();
      };
      this.#waiting.add(wake);
      deadline.addEventListener("abort", wake);
    });
  }
}
