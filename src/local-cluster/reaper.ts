/**
 * Cleans up if this process ends without stopping its children, even through SIGKILL. A shell reads their process groups
 * from a pipe. When the pipe closes, it kills the groups and removes the temporary data.
 */
import { type ChildProcess, type IOType, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import type { Writable } from "node:stream";
import { EnvironmentError } from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";

/**
 * The shell ignores the signals that CI systems send to a whole process tree. It tries `rm` twice, because a killed
 * process can still finish its last system call and create a file.
 */
const REAP = `
trap '' HUP INT TERM
while read -r change group; do
  kept=
  for each in $groups; do [ "$each" = "$group" ] || kept="$kept $each"; done
  groups=$kept
  [ "$change" = exited ] || groups="$groups $group"
done
for each in $groups; do kill -s KILL -- "-$each"; done
folder=$1
shift
[ $# = 0 ] || { rm -rf -- "$@" || { sleep 1; rm -rf -- "$@"; }; rmdir -- "$folder"; }`;

/**
 * Wraps a child's command. The child registers itself with the reaper and holds the pipe open until it has done so. It
 * is therefore cleaned up even if this process dies in the middle of the spawn.
 */
const REPORT_AND_RUN = 'echo started $$ >&3 && exec "$@" 3>&-';

/** Added to the caller's PATH, which may lack the programs that our shell scripts need. */
export const SYSTEM_PATH = "/usr/bin:/bin";

export class Reaper {
  readonly #shell: ChildProcess;
  readonly #pipe: Writable & { unref?: () => void };
  readonly #exited: Promise<unknown>;
  /** Flags may hold relative paths, and the caller may change its directory before a restart. */
  readonly #cwd = process.cwd();

  /** @param removed The paths to remove, if any. Afterwards, `folder` is removed too if it is empty. */
  constructor(folder: string, removed: readonly string[]) {
    // The shell is detached, so that signals to our process group or terminal do not reach it.
    this.#shell = spawn("/bin/sh", ["-c", REAP, "quorate-reaper", folder, ...removed], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
      env: { PATH: `${SYSTEM_PATH}:${process.env["PATH"] ?? ""}` },
    });
    this.#exited = new Promise((resolve) => void this.#shell.on("error", resolve).on("exit", resolve));
    if (this.#shell.pid === undefined) {
      throw new EnvironmentError("program_missing", "cannot start /bin/sh", {
        advice: "use Linux or macOS, and check the limits on processes and open files",
      });
    }
    this.#shell.unref();
    this.#pipe = (this.#shell.stdin as Writable).on("error", () => {});
    // Under Bun, the pipe has no `unref`, and does not keep the process alive anyway.
    this.#pipe.unref?.();
  }

  /** Starts a process in its own process group. It does not get Ctrl-C, and signals to the group reach its children. */
  spawn(command: readonly string[], stdio: readonly (IOType | number)[], env: Environment): ChildProcess {
    const args = ["-c", REPORT_AND_RUN, "sh", ...command];
    const cwd = existsSync(this.#cwd) ? this.#cwd : undefined;
    const child = spawn("/bin/sh", args, { stdio: [...stdio, this.#pipe], detached: true, env, cwd });
    // Unregister the child when it exits, because another process may get the same ID later.
    return child.once("exit", () => this.#pipe.write(`exited ${child.pid}\n`));
  }

  /** Cleans up now, and resolves when the shell has exited. */
  async close(): Promise<void> {
    this.#shell.ref();
    this.#pipe.end();
    await this.#exited;
  }
}

/**
 * Sends a signal, and returns false if the target no longer exists.
 * @param target A process ID, or the negative ID of a process group.
 */
export function sendSignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal);
  } catch {
    return false;
  }
}
