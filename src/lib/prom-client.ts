/**
 * Loads only the inner files of prom-client that we use. Its entry point also loads OpenTelemetry's API.
 *
 * Measured on Node 26 with a warm compile cache: 25 files instead of 88, 50 ms of CPU instead of 80, and 2 MB less
 * memory in every server process. test/lib/prom-client.test.ts fails if an update changes these files.
 */
import { createRequire } from "node:module";
import type * as prom from "prom-client";

const load = createRequire(import.meta.url);

export type Registry = prom.Registry;
export type Counter<T extends string = string> = prom.Counter<T>;
export type Gauge<T extends string = string> = prom.Gauge<T>;
export type Histogram<T extends string = string> = prom.Histogram<T>;

export const Registry: typeof prom.Registry = load("prom-client/lib/registry.js");
export const Counter: typeof prom.Counter = load("prom-client/lib/counter.js");
export const Gauge: typeof prom.Gauge = load("prom-client/lib/gauge.js");
export const Histogram: typeof prom.Histogram = load("prom-client/lib/histogram.js");
export const exponentialBuckets: typeof prom.exponentialBuckets = (
  load("prom-client/lib/bucketGenerators.js") as typeof prom
).exponentialBuckets;

/** prom-client's default metrics, except for CPU time, whose file imports OpenTelemetry. */
const PROCESS_METRICS = [
  "processStartTime",
  "osMemoryHeap",
  "processOpenFileDescriptors",
  "processMaxFileDescriptors",
  "eventLoopLag",
  "processResources",
  "processHandles",
  "processRequests",
  "heapSizeAndUsed",
  "heapSpacesSizeAndUsed",
  "version",
  "gc",
];
const EVENT_LOOP_PRECISION_MS = 10;

type Register = (registry: Registry, config: { readonly eventLoopMonitoringPrecision: number }) => void;

/** Registers the same process and runtime metrics as prom-client's function of this name. */
export function collectDefaultMetrics(registry: Registry): void {
  for (const name of PROCESS_METRICS) {
    const register = load(`prom-client/lib/metrics/${name}.js`) as Register;
    register(registry, { eventLoopMonitoringPrecision: EVENT_LOOP_PRECISION_MS });
  }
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
}
