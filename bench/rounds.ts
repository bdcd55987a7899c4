/** Measures contenders in alternating rounds, so that machine noise affects them equally. */

/** One contender's result in one round. */
export interface Measured {
  readonly value: number;
  /** The server's CPU time per response, which other load on the machine hardly affects. */
  readonly cpuMicros?: number;
  /** The median and 99th percentile of the latency. */
  readonly p50Ms?: number;
  readonly p99Ms?: number;
}

/** A summary of one contender's rounds. */
export interface Sample {
  readonly median: number;
  readonly low: number;
  readonly high: number;
  readonly cpuMicros: number | undefined;
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
}

export function computeMedian(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/**
 * Returns a quantile of the values.
 * @param fraction Between 0 and 1, such as 0.99.
 */
export function computeQuantile(values: readonly number[], fraction: number): number {
  const sorted = values.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? Number.NaN;
}

export function summarizeRounds(rounds: readonly Measured[]): Sample {
  const values = rounds.map((round) => round.value);
  const computeOptionalMedian = (figure: keyof Measured): number | undefined => {
    const figures = rounds.flatMap((round) => round[figure] ?? []);
    return figures.length === 0 ? undefined : computeMedian(figures);
  };
  return {
    median: computeMedian(values),
    low: Math.min(...values),
    high: Math.max(...values),
    cpuMicros: computeOptionalMedian("cpuMicros"),
    p50Ms: computeOptionalMedian("p50Ms"),
    p99Ms: computeOptionalMedian("p99Ms"),
  };
}

/** Measures every contender once per round. The results are in the order of `contenders`. */
export async function alternate<T, M>(
  contenders: readonly T[],
  rounds: number,
  measure: (contender: T, round: number) => Promise<M>,
): Promise<M[][]> {
  const measured: M[][] = contenders.map(() => []);
  for (let round = 0; round < rounds; round++) {
    for (const [at, contender] of contenders.entries()) {
      measured[at]?.push(await measure(contender, round));
    }
  }
  return measured;
}
