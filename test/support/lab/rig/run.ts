/** Runs a rig from the command line. This does for `npm run soak` what `openLab` does for a test. */
import { join } from "node:path";
import { inspect } from "node:util";
import { Lab } from "../lab.ts";

/** The folder for the logs of this process's failed runs. */
export const LOGS = join(import.meta.dirname, "../../../../.cache/soak", String(process.pid));

const INTERRUPTIONS = ["SIGINT", "SIGTERM", "uncaughtException"];
const EXIT_INTERRUPTED = 130;

export interface RunOptions {
  /** The default is `LOGS`. */
  readonly logs?: string;
  /** The command that repeats the run. */
  readonly again?: string;
}

/**
 * Runs `work` in a new lab, and returns whether it has passed. If it throws, this prints the error and saves the output
 * of every program. A signal or an uncaught exception also ends the process, because nothing else can stop `work`.
 */
export async function runInLab(
  { logs = LOGS, again }: RunOptions,
  work: (lab: Lab) => Promise<void>,
): Promise<boolean> {
  const lab = new Lab();
  const interruption = Promise.withResolvers<never>();
  let exitCode: number | undefined;
  const interrupt = (cause: unknown): void => {
    if (exitCode !== undefined) return;
    exitCode = typeof cause === "string" ? EXIT_INTERRUPTED : 1;
    console.log(cause);
    interruption.reject(new Error("the run was interrupted"));
  };
  for (const event of INTERRUPTIONS) process.on(event, interrupt);
  try {
    await Promise.race([work(lab), interruption.promise]);
    return true;
  } catch (error) {
    lab.saveOutputs(logs);
    console.log(`FAILED: ${inspect(error)}\nwhole logs: ${logs}`);
    if (again !== undefined) console.log(`again: ${again}`);
    return false;
  } finally {
    await lab.close();
    for (const event of INTERRUPTIONS) process.off(event, interrupt);
    if (exitCode !== undefined) process.exit(exitCode);
  }
}
