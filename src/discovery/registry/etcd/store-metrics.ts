/** The Prometheus metrics of a front end's use of its etcd cluster. */

import { exponentialBuckets, Registry as MetricRegistry } from "@prometheus-io/client";
import { Metrics } from "#lib/metrics.ts";

export class EtcdStoreMetrics {
  readonly registry = new MetricRegistry();
  readonly #metrics = new Metrics(this.registry);
  readonly up = this.#metrics.gauge("quorate_store_up", "Whether the registry's etcd cluster is reachable");
  readonly latency = this.#metrics.histogram(
    "quorate_store_request_duration_seconds",
    "Duration of requests to the registry's etcd cluster",
    ["kind"],
    exponentialBuckets(0.0005, 2, 14),
  );
  readonly failures = this.#metrics.counter(
    "quorate_store_failures_total",
    "Failed requests to the registry's etcd cluster",
  );
  readonly retries = this.#metrics.counter(
    "quorate_store_retries_total",
    "Changes that were tried again after a failure",
  );
  readonly conflicts = this.#metrics.counter(
    "quorate_store_conflicts_total",
    "Changes that were decided again because another front end wrote first",
  );
  readonly resyncs = this.#metrics.counter(
    "quorate_store_resyncs_total",
    "Times that the caches were dropped because changes were missed",
  );
}
