/** Generates DNS load over UDP with one dnsperf thread. */
import { EnvironmentError } from "#lib/errors.ts";
import { type Processes, readCpuSeconds } from "./processes.ts";
import type { Measured } from "./rounds.ts";

/** The number of source ports and of outstanding queries. */
const CLIENTS = 20;
const OUTSTANDING = 200;

export interface DnsLoad {
  readonly port: number;
  readonly queryFile: string;
  readonly seconds: number;
}

/**
 * Measures answers per second and the CPU time that `pids` spend per answer.
 * @throws EnvironmentError if an answer is not NOERROR, or if more than 0.1 % of the queries are lost.
 */
export async function runDnsperf(
  processes: Processes,
  load: DnsLoad,
  pids: readonly number[],
): Promise<Measured> {
  const flags: Readonly<Record<string, string>> = {
    "-s": "127.0.0.1",
    "-p": String(load.port),
    "-d": load.queryFile,
    "-l": String(load.seconds),
    "-T": "1",
    "-c": String(CLIENTS),
    "-q": String(OUTSTANDING),
  };
  const before = readCpuSeconds(pids);
  // Use EDNS, as etcd 3.4 and resolvers do.
  const output = await processes.run("load", "dnsperf", ["-e", ...Object.entries(flags).flat()]);
  const used = readCpuSeconds(pids) - before;
  const completed = Number(/Queries completed:\s*(\d+)/.exec(output)?.[1]);
  const lost = Number(/Queries lost:\s*(\d+)/.exec(output)?.[1]);
  const rate = Number(/Queries per second:\s*([\d.]+)/.exec(output)?.[1]);
  const codes = /Response codes:\s*(.*)/.exec(output)?.[1] ?? "none";
  if (!/^NOERROR \d+ \(100\.00%\)$/.test(codes.trim()) || lost > completed / 1000) {
    throw new EnvironmentError(
      "benchmark_failed",
      `port ${load.port}: answers ${codes}, lost ${lost} of ${completed}`,
    );
  }
  return { value: rate, cpuMicros: (used / completed) * 1e6 };
}
