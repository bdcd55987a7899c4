/**
 * The process that checks an SQLite file from another member. A crafted file can keep SQLite busy forever, and only a
 * process can be ended inside a native call. So a thread does the work, while the main thread watches its cost and the
 * node. The node kills this process as soon as it has the verdict.
 */
import { startThread } from "#lib/start-thread.ts";
import type { CheckRequest, CheckVerdict } from "./check-received.ts";

const WATCH_MS = 50;

const { file, limits } = JSON.parse(process.argv[2] ?? "") as CheckRequest;
// `process.exit` would wait for the thread.
const end = (): void => void process.kill(process.pid, "SIGKILL");
const report = (defect: string | undefined): void =>
  void process.send?.({ defect } satisfies CheckVerdict, (error: Error | null) => error && end());

startThread(import.meta.url, "check-thread", { workerData: file, name: "v3-check" }).once("message", report);
setInterval(() => {
  if (!process.connected) return end();
  const { user, system } = process.cpuUsage();
  if ((user + system) / 1e6 > limits.cpuSeconds)
    report(`cannot be checked within ${limits.cpuSeconds} seconds of CPU time`);
  else if (process.memoryUsage.rss() > limits.memoryMib * 2 ** 20)
    report(`cannot be checked with ${limits.memoryMib} MiB of memory`);
}, WATCH_MS);
