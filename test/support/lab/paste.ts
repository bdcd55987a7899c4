/** Runs commands as a terminal does: in a process group of their own, which Ctrl-C interrupts. */
import { join } from "node:path";
import { onTestFinished } from "vitest";
import type { Lab, StartOptions } from "./lab.ts";
import type { Program } from "./program.ts";

const CLONE = join(import.meta.dirname, "../../..");

/** Runs `text` in the directory of the clone, with temporary files in the lab's directory. */
export function paste(
  lab: Lab,
  text: string,
  { shell = "bash", ...options }: StartOptions & { readonly shell?: string } = {},
): Program {
  const env = { TMPDIR: lab.dir, ...options.env };
  const program = lab.start(text, "setsid", [shell, "-c", `cd "$1"\n${text}`, shell, CLONE], {
    ...options,
    env,
  });
  onTestFinished(() => signalGroup(program, "SIGKILL"));
  return program;
}

export function signalGroup({ pid, running }: Program, signal: NodeJS.Signals): void {
  if (running && pid !== undefined) process.kill(-pid, signal);
}
