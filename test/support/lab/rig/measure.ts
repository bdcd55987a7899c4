/** Counts, latencies, and the memory and CPU time of programs. The last two need Linux (proc(5)). */
import { readFileSync, writeFileSync } from "node:fs";
import type { Program } from "../program.ts";

/** The unit of the times in /proc. */
const TICK_MS = 10;
/** A peak is read this often, because it vanishes with a process that is killed. */
const PEAK_SAMPLE_MS = 250;

/** How often each outcome has occurred. */
export type Tally = Map<string | number, number>;

export function count(tally: Tally, outcome: string | number): void {
  tally.set(outcome, (tally.get(outcome) ?? 0) + 1);
}

export const sumTally = (tally: Tally): number => [...tally.values()].reduce((sum, times) => sum + times, 0);

export interface Latency {
  readonly medianMs: number;
  readonly worstMs: number;
}

export function summarizeLatency(timesMs: readonly number[]): Latency {
  return { medianMs: computeMedian(timesMs), worstMs: timesMs.reduce((a, b) => Math.max(a, b)) };
}

/** With an even number of values, it returns the lower of the two in the middle. */
export function computeMedian(values: readonly number[]): number {
  const median = values.toSorted((a, b) => a - b)[(values.length - 1) >> 1];
  if (median === undefined) throw new Error("nothing was measured, so there is no median");
  return median;
}

/** Returns the user and system time of a program and of its children that have ended. */
export function readCpuMs({ pid }: Program): number {
  const afterName = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/.*\) /s, "");
  const ticks = afterName.split(" ").slice(11, 15);
  return ticks.reduce((sum, each) => sum + Number(each) * TICK_MS, 0);
}

/** Returns a program's present (VmRSS) or peak (VmHWM) resident memory, or NaN if it has ended. */
export function readMemoryBytes({ pid }: Pick<Program, "pid">, field: "VmRSS" | "VmHWM"): number {
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    return Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(status)?.[1]) * 1024;
  } catch {
    return Number.NaN;
  }
}

/** Runs `work`, and returns its result with the peak resident memory of the largest program during that time. */
export async function measurePeakMemory<T>(
  programs: readonly Program[],
  work: () => Promise<T>,
): Promise<[result: T, peakBytes: number]> {
  // This resets the kernel's peak.
  for (const { pid } of programs) writeFileSync(`/proc/${pid}/clear_refs`, "5");
  let peakBytes = 0;
  const sample = (): void => {
    for (const program of programs) peakBytes = Math.max(peakBytes, readMemoryBytes(program, "VmHWM") || 0);
  };
  const sampler = setInterval(sample, PEAK_SAMPLE_MS);
  const result = await work().finally(() => clearInterval(sampler));
  sample();
  return [result, peakBytes];
}
