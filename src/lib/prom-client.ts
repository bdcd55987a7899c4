/**
 * Loads only the inner files of prom-client that we use. Its entry point also loads OpenTelemetry's API.
 *
 * Measured on Node 26 with a warm compile cache: 25 files instead of 88, 50 ms of CPU instead of 80, and 2 MB less
 * memory in every server process. test/lib/prom-client.isolated.test.ts fails if an update changes these files.
 */
import type * as prom from "prom-client";
import bucketGenerators from "prom-client/lib/bucketGenerators.js";
import counterClass from "prom-client/lib/counter.js";
import gaugeClass from "prom-client/lib/gauge.js";
import histogramClass from "prom-client/lib/histogram.js";
import eventLoopLag from "prom-client/lib/metrics/eventLoopLag.js";
import gc from "prom-client/lib/metrics/gc.js";
import heapSizeAndUsed from "prom-client/lib/metrics/heapSizeAndUsed.js";
import heapSpacesSizeAndUsed from "prom-client/lib/metrics/heapSpacesSizeAndUsed.js";
import osMemoryHeap from "prom-client/lib/metrics/osMemoryHeap.js";
import processHandles from "prom-client/lib/metrics/processHandles.js";
import processMaxFileDescriptors from "prom-client/lib/metrics/processMaxFileDescriptors.js";
import processOpenFileDescriptors from "prom-client/lib/metrics/processOpenFileDescriptors.js";
import processRequests from "prom-client/lib/metrics/processRequests.js";
import processResources from "prom-client/lib/metrics/processResources.js";
import processStartTime from "prom-client/lib/metrics/processStartTime.js";
import version from "prom-client/lib/metrics/version.js";
import registryClass from "prom-client/lib/registry.js";

export type Registry = prom.Registry;
export type Counter<T extends string = string> = prom.Counter<T>;
export type Gauge<T extends string = string> = prom.Gauge<T>;
export type Histogram<T extends string = string> = prom.Histogram<T>;

export const Registry: typeof prom.Registry = registryClass;
export const Counter: typeof prom.Counter = counterClass;
export const Gauge: typeof prom.Gauge = gaugeClass;
export const Histogram: typeof prom.Histogram = histogramClass;
export const exponentialBuckets: typeof prom.exponentialBuckets = (bucketGenerators as typeof prom)
  .exponentialBuckets;

type Register = (registry: Registry, config: { readonly eventLoopMonitoringPrecision: number }) => void;

/** prom-client's default metrics, except for CPU time, whose file imports OpenTelemetry. */
const PROCESS_METRICS: readonly Register[] = [
  processStartTime,
  osMemoryHeap,
  processOpenFileDescriptors,
  processMaxFileDescriptors,
  eventLoopLag,
  processResources,
  processHandles,
  processRequests,
  heapSizeAndUsed,
  heapSpacesSizeAndUsed,
  version,
  gc,
];
/** Each sample wakes an idle process. The reported delays include this interval. */
const EVENT_LOOP_PRECISION_MS = 100;

/** Shared by all registries, because the timers and observers behind these metrics cannot be stopped. */
let processMetrics: Registry | undefined;

/** Registers the same process and runtime metrics as prom-client's function of this name. */
export function collectDefaultMetrics(registry: Registry): void {
  processMetrics ??= createProcessMetrics();
  for (const { name } of processMetrics.getMetricsAsArray())
    registry.registerMetric(processMetrics.getSingleMetric(name) as prom.Metric);
}

function createProcessMetrics(): Registry {
  const registry = new Registry();
  for (const register of PROCESS_METRICS)
    register(registry, { eventLoopMonitoringPrecision: EVENT_LOOP_PRECISION_MS });
  const seconds = (name: string, of: string, micros: (usage: NodeJS.CpuUsage) => number): void => {
    void new Counter({
      name: `process_cpu_${name}seconds_total`,
      help: `Total ${of} CPU time spent in seconds.`,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(micros(process.cpuUsage()) / 1e6);
      },
    });
  };
  seconds("user_", "user", ({ user }) => user);
  seconds("system_", "system", ({ system }) => system);
  seconds("", "user and system", ({ user, system }) => user + system);
  return registry;
}
