/** Runs the shell command of `quorate up --exec`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { isatty } from "node:tty";
import type { Environment } from "#lib/flags/parse.ts";
import { type Reaper, signalGroup } from "./reaper.ts";

/** A signal ends the shell at once. Its programs get this long to finish before the cluster stops. */
const FINISH_MS = 5000;
const POLL_MS = 20;

/** The exit code that a shell reports for a signal. */
export const exitCodeOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/** Forwards SIGINT and SIGTERM to the command. @returns its exit code. */
export async function runCommand(command: string, variables: Environment, reaper: Reaper): Promise<number> {
  const env = { ...process.env, ...variables };
  // A command keeps its terminal only in our process group, where the terminal also sends it Ctrl-C. Without a terminal
  // it gets its own group, because a shell does not pass signals on to its programs.
  const hasTerminal = isatty(0);
  const child = hasTerminal
    ? spawn("/bin/sh", ["-c", command], { stdio: "inherit", env })
    : reaper.spawn(["/bin/sh", "-c", command], ["inherit", "inherit", "inherit"], env);
  let isSignalled = false;
  const forward = (signal: NodeJS.Signals): void => {
    if (!hasTerminal) isSignalled = signalGroup(child, signal);
    else if (signal !== "SIGINT") signalTree(child.pid, signal);
  };
  process.on("SIGINT", forward).on("SIGTERM", forward);
  const [code, signal] = (await once(child, "exit")) as [number, null] | [null, NodeJS.Signals];
  if (isSignalled) {
    for (let waited = 0; waited < FINISH_MS && signalGroup(child, 0); waited += POLL_MS) await pause(POLL_MS);
    signalGroup(child, "SIGKILL");
  }
  process.off("SIGINT", forward).off("SIGTERM", forward);
  return signal === null ? code : exitCodeOf(signal);
}

/** Signals a process and, on Linux, its descendants. */
function signalTree(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return;
  const file = `/proc/${pid}/task/${pid}/children`;
  try {
    const children = existsSync(file) ? readFileSync(file, "utf8").match(/\d+/g) : undefined;
    process.kill(pid, signal);
    for (const child of children ?? []) signalTree(Number(child), signal);
  } catch {
    // The process has just exited.
  }
}
