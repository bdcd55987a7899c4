/**
 * Kills a job's process if its agent has died, if it has stalled, or if it uses too much memory. V8's own limit does not
 * cover buffers. This is a thread because the job's main thread may be busy for minutes, or blocked by a disk.
 */
import { writeSync } from "node:fs";
import { workerData } from "node:worker_threads";
import type { JobLimits } from "./job-messages.ts";

const CHECK_MS = 20;
/**
 * A job has made progress whenever it has used this much more CPU time. Every kind of work uses some, including the
 * work on what a bucket sends, whereas waiting uses none.
 */
const PROGRESS_CPU_MS = 20;
const STDERR = 2;

const { agentPid, memoryMib, stallMs } = workerData as JobLimits;
let progressCpuMs = 0;
/** Counted in checks instead of by the clock, so that a paused or overloaded machine does not use up the limit. */
let stalledMs = 0;

setInterval(() => {
  if (process.ppid !== agentPid) process.kill(process.pid, "SIGKILL");
  if (process.memoryUsage.rss() > memoryMib * 2 ** 20)
    endJob(`it has exceeded its limit of ${memoryMib} MiB of memory`);
  const cpuMs = toMs(process.cpuUsage()) - toMs(process.threadCpuUsage());
  stalledMs += CHECK_MS;
  if (cpuMs >= progressCpuMs + PROGRESS_CPU_MS) {
    progressCpuMs = cpuMs;
    stalledMs = 0;
  }
  if (stalledMs >= stallMs) endJob(`it has made no progress for ${stallMs / 1000} s`);
}, CHECK_MS);

function toMs({ user, system }: NodeJS.CpuUsage): number {
  return (user + system) / 1000;
}

function endJob(reason: string): void {
  writeSync(STDERR, `${reason}\n`);
  process.kill(process.pid, "SIGKILL");
}
