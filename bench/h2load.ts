/** Generates load with one h2load thread. */
import { EnvironmentError } from "#lib/errors.ts";
import type { Processes } from "./processes.ts";

/**
 * Sends exactly `count` GET requests over 100 HTTP/1.1 connections, which wrk cannot do.
 * @returns the responses per second. @throws EnvironmentError if any request fails.
 */
export async function getRepeatedly(processes: Processes, url: string, count: number): Promise<number> {
  const output = await processes.run("load", "h2load", ["--h1", "-c100", `-n${count}`, url]);
  if (!output.includes(` ${count} succeeded`))
    throw new EnvironmentError("benchmark_failed", `${url}: h2load printed\n${output}`);
  return Number(/finished in [^,]+, ([\d.]+) req\/s/.exec(output)?.[1]);
}
