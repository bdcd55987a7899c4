/** Generates DNS load with one dnsperf thread. */
import { EnvironmentError } from "#lib/errors.ts";
import { type Processes, startCpuClock } from "./processes.ts";
import type { Measured } from "./rounds.ts";

/** The default number of outstanding queries, and how many of them share a source port. */
const OUTSTANDING = 200;
const OUTSTANDING_PER_PORT = 10;

export interface DnsLoad {
  readonly port: number;
  readonly queryFile: string;
  /** Without it, each query of the file is sent once. */
  readonly seconds?: number;
  readonly outstanding?: number;
  readonly transport?: "udp" | "tcp";
  /** The response code of every answer. The default is NOERROR. */
  readonly code?: "NOERROR" | "NXDOMAIN";
  /** The least that the records add to a query, on average. An answer without its records has NOERROR too. */
  readonly recordBytesMin?: number;
}

/**
 * Measures answers per second and the CPU time that `pids` spend per answer.
 * @throws EnvironmentError if an answer is not the expected one, or if more than 0.1 % of the queries are lost.
 */
export async function runDnsperf(
  processes: Processes,
  load: DnsLoad,
  pids: readonly number[],
): Promise<Measured> {
  const {
    seconds,
    outstanding = OUTSTANDING,
    transport = "udp",
    code = "NOERROR",
    recordBytesMin = 0,
  } = load;
  const flags: Readonly<Record<string, string>> = {
    "-s": "127.0.0.1",
    "-p": String(load.port),
    "-d": load.queryFile,
    "-m": transport,
    ...(seconds === undefined ? { "-n": "1" } : { "-l": String(seconds) }),
    "-T": "1",
    "-c": String(Math.ceil(outstanding / OUTSTANDING_PER_PORT)),
    "-q": String(outstanding),
  };
  const readCpuMs = startCpuClock(pids);
  // Use EDNS, as etcd 3.4 and resolvers do.
  const output = await processes.run("load", "dnsperf", ["-e", ...Object.entries(flags).flat()]);
  const usedMs = readCpuMs();
  const completed = Number(/Queries completed:\s*(\d+)/.exec(output)?.[1]);
  const lost = Number(/Queries lost:\s*(\d+)/.exec(output)?.[1]);
  const rate = Number(/Queries per second:\s*([\d.]+)/.exec(output)?.[1]);
  const codes = /Response codes:\s*(.*)/.exec(output)?.[1] ?? "none";
  const [, queryBytes, answerBytes] = /packet size:\s*request (\d+), response (\d+)/.exec(output) ?? [];
  const hasRecords = Number(answerBytes) - Number(queryBytes) >= recordBytesMin;
  if (codes.trim() !== `${code} ${completed} (100.00%)` || !hasRecords || lost > completed / 1000) {
    throw new EnvironmentError(
      "benchmark_failed",
      `port ${load.port}: answers ${codes} of ${answerBytes} bytes, lost ${lost} of ${completed}`,
    );
  }
  return { value: rate, cpuMicros: (usedMs / completed) * 1000 };
}
