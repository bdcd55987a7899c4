/** Generates HTTP load with one wrk thread. */
import { join } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { type Processes, readCpuSeconds } from "./processes.ts";
import type { Measured } from "./rounds.ts";

export interface HttpLoad {
  readonly url: string;
  readonly connections: number;
  readonly seconds: number;
  /** A Lua script in this folder that builds the requests. The default is a plain GET. */
  readonly script?: string;
}

/**
 * Measures requests per second, their latency and the CPU time that `pids` spend per request.
 * @throws EnvironmentError if any request fails.
 */
export async function runWrk(
  processes: Processes,
  load: HttpLoad,
  pids: readonly number[],
): Promise<Measured> {
  const script = load.script === undefined ? [] : ["-s", join(import.meta.dirname, load.script)];
  const before = readCpuSeconds(pids);
  const output = await processes.run("load", "wrk", [
    "-t1",
    "--latency",
    `-c${load.connections}`,
    `-d${load.seconds}s`,
    ...script,
    load.url,
  ]);
  const used = readCpuSeconds(pids) - before;
  const requests = Number(/(\d+) requests in/.exec(output)?.[1]);
  const rate = Number(/Requests\/sec:\s*([\d.]+)/.exec(output)?.[1]);
  // wrk reports a response slower than two seconds as a timeout, which is not a failure here.
  const errors = /Non-2xx.*|Socket errors: (?!connect 0, read 0, write 0).*/.exec(output)?.[0];
  if (errors !== undefined || !(rate > 0)) {
    throw new EnvironmentError("benchmark_failed", `${load.url}: ${errors ?? `wrk printed\n${output}`}`);
  }
  const p50Ms = parsePercentileMs(output, 50);
  const p99Ms = parsePercentileMs(output, 99);
  return { value: rate, cpuMicros: (used / requests) * 1e6, p50Ms, p99Ms };
}

const MS_PER_UNIT: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1000 };

/** Reads a line such as `50%  231.00us`. */
function parsePercentileMs(output: string, percent: number): number {
  const [, value, unit = ""] = new RegExp(`^\\s+${percent}%\\s+([\\d.]+)(\\w+)`, "m").exec(output) ?? [];
  return Number(value) * (MS_PER_UNIT[unit] ?? Number.NaN);
}
