/** Runs the shell command of `quorate up --exec`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { constants } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { isatty } from "node:tty";
import type { Environment } from "#lib/flags/parse.ts";
import { type Reaper, sendSignal } from "./reaper.ts";

/**
 * A signal ends the shell at once, but its programs may need longer. They get this long to finish before the cluster
 * stops.
 */
const FINISH_MS = 5000;
const POLL_MS = 20;

/** The exit code that a shell reports for a signal. */
export const signalToExitCode = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/** Runs the command, forwards SIGINT and SIGTERM to it, and returns its exit code. */
export async function runCommand(command: string, variables: Environment, reaper: Reaper): Promise<number> {
  const env = { ...process.env, ...variables };
  // With a terminal, the command stays in our process group, because only there can it use the terminal, which also
  // sends it Ctrl-C. Without a terminal it gets its own group, which we can signal as a whole, because a shell does not
  // pass signals on to its programs.
  const hasTerminal = isatty(0);
  const child = hasTerminal
    ? spawn("/bin/sh", ["-c", command], { stdio: "inherit", env })
    : reaper.spawn(["/bin/sh", "-c", command], ["inherit", "inherit", "inherit"], env);
  let signalled: readonly number[] = [];
  const forward = (signal: NodeJS.Signals): void => {
    if (child.pid === undefined || (hasTerminal && signal === "SIGINT")) return;
    const targets = new Set([...signalled, ...(hasTerminal ? listProcessTree(child.pid) : [-child.pid])]);
    signalled = [...targets].filter((target) => sendSignal(target, signal));
  };
  process.on("SIGINT", forward).on("SIGTERM", forward);
  const [code, signal] = (await once(child, "exit")) as [number, null] | [null, NodeJS.Signals];
  process.off("SIGINT", forward).off("SIGTERM", forward);
  for (let waited = 0; signalled.length > 0 && waited < FINISH_MS; waited += POLL_MS) {
    await pause(POLL_MS);
    signalled = signalled.filter((target) => sendSignal(target, 0));
  }
  for (const target of signalled) sendSignal(target, "SIGKILL");
  return signal === null ? code : signalToExitCode(signal);
}

/** Lists a process and, on Linux, its descendants. */
function listProcessTree(pid: number): readonly number[] {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    return [pid, ...children.map(Number).flatMap(listProcessTree)];
  } catch {
    return [pid];
  }
}
