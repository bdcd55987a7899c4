/** The Prometheus metrics of a front end's use of its etcd cluster. */
import { Counter, exponentialBuckets, Gauge, Histogram, Registry as MetricRegistry } from "prom-client";

export class StoreMetrics {
  readonly registry: MetricRegistry = new MetricRegistry();
  readonly up: Gauge = new Gauge({
    name: "quorate_store_up",
    help: "Whether the registry's etcd cluster is reachable",
    registers: [this.registry],
  });
  readonly latency: Histogram = new Histogram({
    name: "quorate_store_request_duration_seconds",
    help: "Duration of requests to the registry's etcd cluster",
    labelNames: ["kind"],
    buckets: exponentialBuckets(0.0005, 2, 14),
    registers: [this.registry],
  });
  readonly failures: Counter = this.#counter(
    "quorate_store_failures_total",
    "Failed requests to the registry's etcd cluster",
  );
  readonly retries: Counter = this.#counter(
    "quorate_store_retries_total",
    "Changes that were tried again after a failure",
  );
  readonly conflicts: Counter = this.#counter(
    "quorate_store_conflicts_total",
    "Changes that were decided again because another front end wrote first",
  );
  readonly resyncs: Counter = this.#counter(
    "quorate_store_resyncs_total",
    "Times that the caches were dropped because changes were missed",
  );

  #counter(name: string, help: string): Counter {
    return new Counter({ name, help, registers: [this.registry] });
  }
}
