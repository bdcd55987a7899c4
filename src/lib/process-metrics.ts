/** prom-client's process and runtime metrics, for any number of registries. */
import { collectDefaultMetrics, type Metric, Registry } from "prom-client";

/** Each sample wakes an idle process. The reported delays include this interval. */
const EVENT_LOOP_PRECISION_MS = 100;

/** Shared by all registries, because the timers and observers behind these metrics cannot be stopped. */
let shared: Registry | undefined;

export function registerProcessMetrics(registry: Registry): void {
  if (shared === undefined) {
    shared = new Registry();
    collectDefaultMetrics({ register: shared, eventLoopMonitoringPrecision: EVENT_LOOP_PRECISION_MS });
  }
  for (const { name } of shared.getMetricsAsArray())
    registry.registerMetric(shared.getSingleMetric(name) as Metric);
}
