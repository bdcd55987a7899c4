/** The Prometheus client's process and runtime metrics and those of the scheduler, for any number of registries. */

import { collectDefaultMetrics, type Metric, Registry } from "@prometheus-io/client";
import { schedulerStats } from "./limits/scheduler.ts";
import { Metrics } from "./metrics.ts";

/** Each sample wakes an idle process. The reported delays include this interval. */
const EVENT_LOOP_PRECISION_MS = 100;
/** The default of 100 ms would wake an idle process twice as often as the delay's samples alone. */
const UTILIZATION_INTERVAL_MS = 1000;

/** Shared by all registries, because the timers and observers behind these metrics cannot be stopped. */
let shared: Registry | undefined;

export function registerProcessMetrics(registry: Registry): void {
  if (shared === undefined) {
    shared = new Registry();
    collectDefaultMetrics({
      register: shared,
      eventLoopMonitoringPrecision: EVENT_LOOP_PRECISION_MS,
      eventLoopUtilizationTimeout: UTILIZATION_INTERVAL_MS,
    });
    const metrics = new Metrics(shared, "quorate_scheduler_");
    metrics.computedGauge(
      "waiting",
      "Pieces of client work that wait for their turn.",
      () => schedulerStats.waiting,
    );
    metrics.computedCounter(
      "refused_total",
      "Requests rejected because too much of their client's work was waiting.",
      () => schedulerStats.refused,
    );
    metrics.computedCounter(
      "used_seconds_total",
      "Event loop time charged to clients and background work.",
      () => schedulerStats.usedMs / 1000,
    );
  }
  for (const { name } of shared.getMetricsAsArray())
    registry.registerMetric(shared.getSingleMetric(name) as Metric);
}
