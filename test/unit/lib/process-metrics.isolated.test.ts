import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { registerProcessMetrics } from "#lib/process-metrics.ts";

test("the process metrics include the CPU time", async () => {
  const registry = new Registry();
  registerProcessMetrics(registry);
  const seconds = Number(/^process_cpu_seconds_total (\S+)$/m.exec(await registry.metrics())?.[1]);
  expect(seconds).toBeGreaterThan(0);
  expect(seconds).toBeLessThanOrEqual(process.cpuUsage().user / 1e6 + process.cpuUsage().system / 1e6);
});

test("a second registry starts no further timers or observers", () => {
  const [first, second] = [new Registry(), new Registry()].map((registry) => {
    registerProcessMetrics(registry);
    return registry.getSingleMetric("nodejs_eventloop_lag_seconds");
  });
  expect(first).toBeDefined();
  expect(second).toBe(first);
});
