/** Runs a server for the length of one test. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { onTestFinished } from "vitest";

/**
 * Starts a program in the folder `cwd`. When the test ends, the program is killed and the folder is deleted.
 * @returns A function that returns everything that the program has written to standard error so far.
 */
export function startInFolder(
  cwd: string,
  command: string,
  args: readonly string[],
  env = process.env,
): () => string {
  const child = spawn(command, args, { cwd, env });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
    rmSync(cwd, { recursive: true });
  });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => {
    log += chunk.toString();
  });
  return () => log;
}
