import * as official from "prom-client";
import { expect, test } from "vitest";
import {
  Counter,
  collectDefaultMetrics,
  exponentialBuckets,
  Gauge,
  Histogram,
  Registry,
} from "#lib/prom-client.ts";

/** The HELP and TYPE lines. */
const headersIn = (text: string): string[] => (text.match(/^# .*$/gm) ?? []).toSorted();

test("metrics of the process are those of the whole package, and the processor time is all there was", async () => {
  const [ours, whole] = [new Registry(), new official.Registry()];
  collectDefaultMetrics(ours);
  official.collectDefaultMetrics({ register: whole });
  const text = await ours.metrics();
  expect(headersIn(text)).toEqual(headersIn(await whole.metrics()));
  const seconds = Number(/^process_cpu_seconds_total (\S+)$/m.exec(text)?.[1]);
  expect(seconds).toBeGreaterThan(0);
  expect(seconds).toBeLessThanOrEqual(process.cpuUsage().user / 1e6 + process.cpuUsage().system / 1e6);
});

test("the inner files export the same objects as the package", () => {
  expect(Registry).toBe(official.Registry);
  expect(Counter).toBe(official.Counter);
  expect(Gauge).toBe(official.Gauge);
  expect(Histogram).toBe(official.Histogram);
  expect(exponentialBuckets).toBe(official.exponentialBuckets);
});

test("a second registry starts no further timers or observers", () => {
  const [first, second] = [new Registry(), new Registry()].map((registry) => {
    collectDefaultMetrics(registry);
    return registry.getSingleMetric("nodejs_eventloop_lag_seconds");
  });
  expect(first).toBeDefined();
  expect(second).toBe(first);
});
