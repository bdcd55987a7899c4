/**
 * A single bash process in the lab's folder. It runs commands as if a user typed them, so variables, functions and jobs
 * persist between commands.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { observe } from "./eventually.ts";
import type { Lab, Place } from "./lab.ts";
import { WAIT_TIMEOUT_MS } from "./program.ts";

const DONE = "the-command-has-ended";
/** Run this first if a command opens its outputs by path. Node provides sockets, which cannot be opened that way. */
export const PIPES = "exec > >(exec cat) 2>&1";

export class Shell {
  readonly #child: ReturnType<typeof spawn>;
  #output = "";
  #onOutput: () => void = () => {};

  /** @param environment Added to this process's variables. */
  constructor(lab: Lab, place: Place, environment: Readonly<Record<string, string>>) {
    const [command, args] = place.wrap("bash", ["--norc", "--noprofile"]);
    // A separate process group can be killed with all its children, even in the middle of a command.
    this.#child = spawn(command, args, { env: { ...process.env, ...environment }, detached: true });
    // Entering a namespace resets the working directory. With two streams, a command's errors could be read after
    // its end, and count as output of the next command.
    this.#child.stdin?.write(`exec 2>&1; cd '${lab.dir}'\n`);
    const onOutput = (chunk: Buffer): void => {
      this.#output += chunk.toString();
      this.#onOutput();
    };
    this.#child.stdout?.on("data", onOutput);
    this.#child.stderr?.on("data", onOutput);
    const ended = once(this.#child, "exit").then(() => this.#onOutput());
    lab.onClose(async () => {
      const { pid } = this.#child;
      if (pid === undefined) return;
      try {
        process.kill(-pid, "SIGKILL");
      } catch {
        // The shell and its jobs have already ended, for example with their server.
      }
      await ended;
    });
  }

  /**
   * Runs a command, of one line or several.
   * @returns all it printed, without the last newline.
   * @throws Error if the shell ends.
   */
  async run(command: string): Promise<string> {
    this.#output = "";
    this.#child.stdin?.write(`${command}\n{ echo; echo ${DONE}; } 2>&1\n`);
    const slow = setTimeout(() => this.#reportSlow(command), WAIT_TIMEOUT_MS);
    try {
      while (!this.#output.includes(`\n${DONE}\n`)) {
        const end = this.#child.signalCode ?? this.#child.exitCode;
        if (end !== null) throw new Error(`the shell ended with ${end} during: ${command}\n${this.#output}`);
        await new Promise<void>((resolve) => {
          this.#onOutput = resolve;
        });
      }
    } finally {
      clearTimeout(slow);
    }
    return observe(this.#output.slice(0, this.#output.indexOf(`\n${DONE}\n`)).replace(/\n$/, ""));
  }

  /** Prints the command and the shell's processes, because a test's timeout names neither. */
  #reportSlow(command: string): void {
    const columns = "--format=pid,stat,wchan:24,etime,args";
    const { stdout } = spawnSync("ps", ["--forest", `--sid=${this.#child.pid}`, columns], {
      encoding: "utf8",
    });
    console.error(`still running after ${WAIT_TIMEOUT_MS} ms: ${command}\n${this.#output}\n${stdout ?? ""}`);
  }
}
