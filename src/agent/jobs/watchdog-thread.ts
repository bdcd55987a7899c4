/**
 * Kills a job's process if its agent has died, or if it uses too much memory. V8's own limit does not cover buffers. This
 * is a thread because the job's main thread may be busy for minutes.
 */
import { writeSync } from "node:fs";
import { workerData } from "node:worker_threads";
import type { JobLimits } from "./job-messages.ts";

const CHECK_MS = 20;
const STDERR = 2;

const { agentPid, memoryMib } = workerData as JobLimits;

setInterval(() => {
  if (process.ppid !== agentPid) process.kill(process.pid, "SIGKILL");
  if (process.memoryUsage.rss() <= memoryMib * 2 ** 20) return;
  writeSync(STDERR, `it has exceeded its limit of ${memoryMib} MiB of memory\n`);
  process.kill(process.pid, "SIGKILL");
}, CHECK_MS);
