/** One bash, in the lab's folder, that runs commands as a person types them, so that variables, functions and jobs stay. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Lab, Place } from "./lab.ts";

const DONE = "the-command-has-ended";
/** Run this first if a command opens its outputs by path. Node provides sockets, which cannot be opened that way. */
export const PIPES = "exec > >(exec cat) 2>&1";

export class Shell {
  readonly #child: ReturnType<typeof spawn>;
  #output = "";
  #running: string | undefined;
  #heard: () => void = () => {};

  /** @param environment Added to this process's variables. */
  constructor(lab: Lab, place: Place, environment: Readonly<Record<string, string>>) {
    const [command, args] = place.wrap("bash", ["--norc", "--noprofile"]);
    // A separate process group can be killed with all its children, even in the middle of a command.
    this.#child = spawn(command, args, { env: { ...process.env, ...environment }, detached: true });
    // Entering a namespace resets the working directory. With two streams, a command's errors could be read after
    // its end, and count as output of the next command.
    this.#child.stdin?.write(`exec 2>&1; cd '${lab.dir}'\n`);
    const hear = (chunk: Buffer): void => {
      this.#output += chunk.toString();
      this.#heard();
    };
    this.#child.stdout?.on("data", hear);
    this.#child.stderr?.on("data", hear);
    lab.onClose(async () => {
      // A test that times out would not name the command otherwise.
      if (this.#running !== undefined) console.error(`still running: ${this.#running}\n${this.#output}`);
      const { pid, exitCode, signalCode } = this.#child;
      if (pid === undefined || exitCode !== null || signalCode !== null) return;
      const ended = once(this.#child, "exit");
      try {
        process.kill(-pid, "SIGKILL");
      } catch {
        // The shell has just ended with its server, and its exit event is still to come.
      }
      await ended;
    });
  }

  /** Runs a command, of one line or several. @returns all it printed, without the last newline. */
  async run(command: string): Promise<string> {
    this.#output = "";
    this.#running = command;
    this.#child.stdin?.write(`${command}\n{ echo; echo ${DONE}; } 2>&1\n`);
    while (!this.#output.includes(`\n${DONE}\n`)) {
      await new Promise<void>((resolve) => {
        this.#heard = resolve;
      });
    }
    this.#running = undefined;
    return this.#output.slice(0, this.#output.indexOf(`\n${DONE}\n`)).replace(/\n$/, "");
  }
}
