/** The child process that `runJob` starts. It takes one request and responds, and the agent then kills it. */

import { flushCompileCache } from "node:module";
import { explainDiskError } from "#etcd-core/data-dir/disk-errors.ts";
import { EnvironmentError, unwrapSuppressed } from "#lib/errors.ts";
import { startThread } from "#lib/start-thread.ts";
import {
  encodeFailure,
  JOB_PROTOCOL,
  type JobLimits,
  type JobProgress,
  type JobRequest,
  type JobResponse,
  RESTART_ADVICE,
} from "./job-messages.ts";
import { JOBS, type Jobs } from "./job-table.ts";

async function run({
  protocol,
  name,
  input,
  agentPid,
  memoryMib,
  stallMs,
  wantsProgress,
}: JobRequest): Promise<JobResponse> {
  if (protocol !== JOB_PROTOCOL)
    throw new EnvironmentError(
      "job_failed",
      "the installed version of quorate is not compatible with the running agent",
      {
        advice: RESTART_ADVICE,
      },
    );
  const workerData: JobLimits = { agentPid, memoryMib, stallMs };
  startThread(import.meta.url, "watchdog-thread", { workerData, name: "watchdog" }).unref();
  const exported: Record<string, unknown> = await JOBS[name as keyof Jobs]();
  // `runJob` has checked the input's type against the job's name.
  const job = exported[name] as (input: unknown, onProgress: (progress: unknown) => void) => unknown;
  const onProgress = (progress: unknown): void => {
    if (wantsProgress) process.send?.({ type: "progress", progress } satisfies JobProgress);
  };
  return { type: "done", result: await job(input, onProgress) };
}

async function respond(request: JobRequest): Promise<void> {
  const response = await run(request).catch((error: unknown) =>
    encodeFailure(explainDiskError("use the data directory", unwrapSuppressed(error))),
  );
  // Write the compile cache now, because the agent kills this process as soon as it has the response.
  flushCompileCache();
  process.send?.(response);
}

process.once("message", (request: JobRequest) => void respond(request));
