/** Generates load with one h2load thread. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError } from "#lib/errors.ts";
import { type Processes, readCpuSeconds } from "./processes.ts";
import type { Measured } from "./rounds.ts";

export interface GrpcLoad {
  /** The method's URL, such as `http://127.0.0.1:2379/package.Service/Method`. */
  readonly url: string;
  readonly connections: number;
  /** Concurrent calls per connection. */
  readonly streams: number;
  readonly seconds: number;
  /** A folder for the request body's file. */
  readonly folder: string;
}

const WARM_UP_SECONDS = 1;
/** The gRPC prefix of an uncompressed message of length 0. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/**
 * Calls one gRPC method with an empty message. Measures responses per second and the CPU time that `pid` spends per response.
 * @throws EnvironmentError if any call fails.
 */
export async function runH2load(processes: Processes, load: GrpcLoad, pid: number): Promise<Measured> {
  const body = join(load.folder, "empty-message");
  writeFileSync(body, EMPTY_MESSAGE);
  const before = readCpuSeconds([pid]);
  const output = await processes.run("load", "h2load", [
    `-c${load.connections}`,
    `-m${load.streams}`,
    `-D${load.seconds}`,
    `--warm-up-time=${WARM_UP_SECONDS}`,
    "-H",
    "content-type: application/grpc",
    "-H",
    "te: trailers",
    "-d",
    body,
    load.url,
  ]);
  const used = readCpuSeconds([pid]) - before;
  const rate = parseRate(output);
  const [, failed, errored, timedOut] = / (\d+) failed, (\d+) errored, (\d+) timeout/.exec(output) ?? [];
  if (!(rate > 0) || failed !== "0" || errored !== "0" || timedOut !== "0") {
    throw new EnvironmentError("benchmark_failed", `${load.url}: h2load printed\n${output}`);
  }
  // The CPU time includes the warm-up, so the number of responses must also include it.
  return { value: rate, cpuMicros: (used / (rate * (load.seconds + WARM_UP_SECONDS))) * 1e6 };
}

/**
 * Sends exactly `count` GET requests over 100 HTTP/1.1 connections, which wrk cannot do.
 * @returns the responses per second. @throws EnvironmentError if any request fails.
 */
export async function getRepeatedly(processes: Processes, url: string, count: number): Promise<number> {
  const output = await processes.run("load", "h2load", ["--h1", "-c100", `-n${count}`, url]);
  if (!output.includes(` ${count} succeeded`))
    throw new EnvironmentError("benchmark_failed", `${url}: h2load printed\n${output}`);
  return parseRate(output);
}

function parseRate(output: string): number {
  return Number(/finished in [^,]+, ([\d.]+) req\/s/.exec(output)?.[1]);
}
