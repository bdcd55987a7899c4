/** Runs heavy or untrusted work in a child process, so that it can neither block the agent nor take it down. */
import { type ChildProcess, fork } from "node:child_process";
import type { AppliedPieces } from "#agent/rules/recovery/recovery-request.ts";
import { withConnection } from "#agent/system/abort.ts";
import { BackupError } from "#backup/backup-error.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { EnvironmentError, getErrorMessage, hasCode, toProblem } from "#lib/errors.ts";
import { isUpgraded, locateSibling, NO_DEBUGGER_FLAG, withCompileCache } from "#lib/start-thread.ts";
import { toPrintable } from "#lib/terminal/printable.ts";
import {
  decodeFailure,
  JOB_PROTOCOL,
  type JobLimits,
  type JobProgress,
  type JobRequest,
  type JobResponse,
  RESTART_ADVICE,
} from "./job-messages.ts";
import type { Jobs } from "./job-table.ts";

/** Enough for a backup of any size, because backups are streamed. */
export const JOB_MEMORY_MIB = 384;
/** Enough to hold the largest piece twice, as recording and reading it may need. */
export const PIECES_MEMORY_MIB = 768;
/**
 * A job has no time limit, because its duration depends on the data's size and the machine's load. It only fails once it
 * has stalled for this long, which is more than a bucket may take for one request.
 */
const STALL_MS = 1_200_000;
/** A cancelled job without `finish` gets SIGTERM, and if it handles that, this much time to clean up. */
const GRACE_MS = 3000;
/** The rest of a job's standard error is dropped. */
const OUTPUT_LENGTH_MAX = 1000;

export interface JobOptions<Name extends keyof Jobs>
  extends Partial<Pick<JobLimits, "memoryMib" | "stallMs">> {
  readonly onProgress?: Parameters<Jobs[Name]>[1];
  /** Sends SIGTERM, so that a job that handles it can store its work before it ends. */
  readonly finish?: AbortSignal;
}

/**
 * Runs a job, and settles only when its process has ended. The input travels over the IPC channel, so it may hold
 * secrets.
 * @throws the job's own error; EnvironmentError job_failed if its process dies; the signal's reason.
 */
export async function runJob<Name extends keyof Jobs>(
  name: Name,
  input: Parameters<Jobs[Name]>[0],
  signal: AbortSignal,
  { memoryMib = JOB_MEMORY_MIB, stallMs = STALL_MS, onProgress, finish }: JobOptions<Name> = {},
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  const child = startProcess(name, memoryMib);
  let response: JobResponse | undefined;
  let output = "";
  const note = (text: string): void => {
    output = (output + text).slice(0, OUTPUT_LENGTH_MAX);
  };
  const kill = (): void => void child.kill("SIGKILL");
  const terminate = (): void => void child.kill("SIGTERM");
  const cancel = (): void => {
    if (finish !== undefined) return kill();
    terminate();
    setTimeout(kill, GRACE_MS).unref();
  };
  signal.addEventListener("abort", cancel);
  finish?.addEventListener("abort", terminate);
  child.on("error", (error) => note(error.message));
  child.stderr?.setEncoding("utf8").on("data", note);
  child.on("message", (message: JobResponse | JobProgress) => {
    if (message.type === "progress") return (onProgress as (progress: unknown) => void)(message.progress);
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
    wantsProgress: onProgress !== undefined,
  };
  child.once("spawn", () => child.send(request));
  const ending = await new Promise<string>((resolve) => {
    child.once("close", (code, killedBy) => resolve(killedBy ?? `exit code ${code}`));
  });
  signal.removeEventListener("abort", cancel);
  finish?.removeEventListener("abort", terminate);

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

/** Applying pieces keeps an index of the keys that they change. With tiny values, it is larger than the pieces. */
export function estimateFetchMemoryMib(reach: AppliedPieces | undefined): number {
  return reach === undefined ? JOB_MEMORY_MIB : PIECES_MEMORY_MIB + Math.ceil((4 * reach.bytes) / 2 ** 20);
}

/**
 * A replay keeps an index of all revisions in memory. With tiny values, that index is several times as large as the
 * files.
 */
export function estimateMemoryMib(storedBytes: number): number {
  return JOB_MEMORY_MIB + Math.ceil((6 * storedBytes) / 2 ** 20);
}

const ADVICE = "check that the location works, and that this machine can reach it";
/** The words after "cannot" in each job's error messages. */
const ACTIONS = {
  listBackups: "list the backups",
  fetchBackup: "fetch a backup",
  previewLeases: "fetch a backup",
  fetchKeys: "fetch a backup",
  backUpRunning: "store a backup",
  backUpStopped: "store a backup",
  recordChain: "continue the pieces",
  pruneBackups: "remove an old backup",
};
/**
 * A listing is the only job with a time limit. An honest one has a few pages, whereas a hostile bucket could hold up a
 * recovery for hours by sending one page after another.
 */
const LISTING_MS_MAX = 600_000;

/**
 * Runs a job that talks to a backup location, which may never respond, or may never finish its response.
 * @throws BackupError if the job dies or stalls, and otherwise the job's own errors.
 */
export async function runBackupJob<Name extends keyof typeof ACTIONS>(
  name: Name,
  input: Parameters<Jobs[Name]>[0] & BackupStoreAccess,
  signal: AbortSignal,
  options?: JobOptions<Name>,
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  const { location } = input;
  // `AbortSignal.any` would leave a reference on the member's signal for every job.
  const job = new AbortController();
  const reason = `${location}: it takes more than ${LISTING_MS_MAX / 1000} s`;
  const giveUp = (): void => job.abort(new BackupError(ACTIONS[name], reason, { advice: ADVICE }));
  const timer = name === "listBackups" ? setTimeout(giveUp, LISTING_MS_MAX) : undefined;
  try {
    return await withConnection({ close: () => job.abort(signal.reason) }, signal, () =>
      runJob(name, input, job.signal, options),
    );
  } catch (cause) {
    if (!hasCode(cause, "job_failed")) throw cause;
    const { problem, advice = ADVICE } = toProblem(cause);
    throw new BackupError(ACTIONS[name], `${location}: ${problem}`, { advice, cause });
  } finally {
    clearTimeout(timer);
  }
}
