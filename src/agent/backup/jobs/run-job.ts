/** Runs heavy or untrusted work in a child process, so that it can neither block the agent nor take it down. */
import { type ChildProcess, fork } from "node:child_process";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { isUpgraded, locateSibling, NO_DEBUGGER_FLAG, withCompileCache } from "#lib/start-thread.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import {
  decodeFailure,
  JOB_PROTOCOL,
  type JobLimits,
  type JobRequest,
  type JobResponse,
  RESTART_ADVICE,
} from "./job-messages.ts";
import type { Jobs } from "./job-table.ts";

/** Enough for a backup of any size, because backups are streamed. */
export const JOB_MEMORY_MIB = 384;
/**
 * A job has no time limit, because its duration depends on the data's size and the machine's load. It only fails once it
 * has stalled for this long, which is more than a bucket may take for one request.
 */
const STALL_MS = 1_200_000;
/** The rest of a job's standard error is dropped. */
const OUTPUT_LENGTH_MAX = 1000;

export type JobOptions = Partial<Pick<JobLimits, "memoryMib" | "stallMs">>;

/**
 * Runs a job, and settles only when its process has ended. The input travels over the IPC channel, so it may hold
 * secrets.
 * @throws the job's own error; EnvironmentError job_failed if its process dies; the signal's reason.
 */
export async function runJob<Name extends keyof Jobs>(
  name: Name,
  input: Parameters<Jobs[Name]>[0],
  signal: AbortSignal,
  { memoryMib = JOB_MEMORY_MIB, stallMs = STALL_MS }: JobOptions = {},
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  const child = startProcess(name, memoryMib);
  let response: JobResponse | undefined;
  let output = "";
  const note = (text: string): void => {
    output = (output + text).slice(0, OUTPUT_LENGTH_MAX);
  };
  const kill = (): void => void child.kill("SIGKILL");
  signal.addEventListener("abort", kill);
  child.on("error", (error) => note(error.message));
  child.stderr?.setEncoding("utf8").on("data", note);
  child.once("message", (message: JobResponse) => {
    response = message;
    // Kill the child instead of waiting for it: Node can deadlock in `process.exit`, and a connection to a bucket could
    // keep it alive.
    kill();
  });
  const request: JobRequest = {
    protocol: JOB_PROTOCOL,
    name,
    input,
    agentPid: process.pid,
    memoryMib,
    stallMs,
  };
  child.once("spawn", () => child.send(request));
  const ending = await new Promise<string>((resolve) => {
    child.once("close", (code, killedBy) => resolve(killedBy ?? `exit code ${code}`));
  });
  signal.removeEventListener("abort", kill);

  signal.throwIfAborted();
  if (response === undefined)
    throw createProcessError(name, `ended with ${ending}${output && `: ${toPrintable(output.trim())}`}`);
  if (response.type !== "done") throw decodeFailure(response);
  return response.result as Awaited<ReturnType<Jobs[Name]>>;
}

function startProcess(name: string, memoryMib: number): ChildProcess {
  try {
    // The name is an argument only so that `ps` shows it.
    return fork(locateSibling(import.meta.url, "job-process"), [name], {
      execArgv: [NO_DEBUGGER_FLAG, `--max-old-space-size=${memoryMib}`, "--max-semi-space-size=8"],
      env: withCompileCache(process.env),
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
  } catch (error) {
    throw createProcessError(name, `cannot start: ${getErrorMessage(error)}`);
  }
}

function createProcessError(name: string, what: string): EnvironmentError {
  const advice = isUpgraded() ? RESTART_ADVICE : undefined;
  return new EnvironmentError("job_failed", `the agent's process for ${name} ${what}`, { advice });
}
