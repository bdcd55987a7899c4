/** The proxy's metrics, with etcd's names. Source: etcd `server/proxy/httpproxy/metrics.go`. */

import { exponentialBuckets, Registry } from "@prometheus-io/client";
import { Metrics } from "#lib/metrics.ts";
import { registerProcessMetrics } from "#lib/process-metrics.ts";

export type DropReason = "zero_endpoints" | "failed_sending_request" | "failed_getting_response";

export interface ProxyMetrics {
  readonly registry: Registry;
  countReceived(method: string): void;
  recordHandled(method: string, status: number, seconds: number): void;
  countDropped(method: string, reason: DropReason): void;
}

export function createProxyMetrics(): ProxyMetrics {
  const registry = new Registry();
  const metrics = new Metrics(registry);
  registerProcessMetrics(registry);
  const requests = metrics.counter("etcd_proxy_requests_total", "Counter requests incoming by method.", [
    "method",
  ]);
  const handled = metrics.counter(
    "etcd_proxy_handled_total",
    "Counter of requests fully handled (by authoratitave servers)",
    ["code", "method"],
  );
  const dropped = metrics.counter("etcd_proxy_dropped_total", "Counter of requests dropped on the proxy.", [
    "method",
    "proxying_error",
  ]);
  // From half a millisecond to two seconds.
  const durations = metrics.histogram(
    "etcd_proxy_handling_duration_seconds",
    "Bucketed histogram of handling time of successful events (non-watches), by method (GET/PUT etc.).",
    ["method"],
    exponentialBuckets(0.0005, 2, 13),
  );
  return {
    registry,
    countReceived: (method) => requests.labels(method).inc(),
    recordHandled(method, status, seconds) {
      handled.labels(String(status), method).inc();
      durations.labels(method).observe(seconds);
    },
    countDropped: (method, reason) => dropped.labels(method, reason).inc(),
  };
}
