import { Registry } from "prom-client";
import { expect, test } from "vitest";
import { PlainHistogram } from "#lib/plain-histogram.ts";
import { registerPlainHistograms } from "#node/api/computed-metrics.ts";

test("histogram buckets are cumulative and separate for each label set", async () => {
  const registry = new Registry();
  const histogram = new PlainHistogram([1, 2]);
  for (const value of [1, 1.5, 5]) histogram.add(value);
  registerPlainHistograms(registry, {
    name: "took",
    help: "What it took.",
    histograms: () => [
      { labels: {}, histogram },
      { labels: { op: "Put" }, histogram: new PlainHistogram([1]) },
    ],
  });
  expect(await registry.metrics()).toBe(`# HELP took What it took.
# TYPE took histogram
took_bucket{le="1"} 1
took_bucket{le="2"} 2
took_bucket{le="+Inf"} 3
took_sum 7.5
took_count 3
took_bucket{op="Put",le="1"} 0
took_bucket{op="Put",le="+Inf"} 0
took_sum{op="Put"} 0
took_count{op="Put"} 0
`);
});
