import type { Histogram } from "@prometheus-io/client";

/** Returns the count or the sum of one peer's observations. */
export async function readHistogram(
  histogram: Histogram<string>,
  part: "count" | "sum",
  peer: string,
): Promise<number | undefined> {
  const { values } = await histogram.get();
  return values.find(
    ({ metricName, labels }) => metricName?.endsWith(`_${part}`) && Object.values(labels).includes(peer),
  )?.value;
}
