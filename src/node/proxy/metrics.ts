/** The proxy's metrics, with etcd's names. Source: etcd `server/proxy/httpproxy/metrics.go`. */
import { Counter, exponentialBuckets, Histogram, Registry } from "prom-client";
import { registerProcessMetrics } from "#lib/process-metrics.ts";

export type DropReason = "zero_endpoints" | "failed_sending_request" | "failed_getting_response";

export interface ProxyMetrics {
  readonly registry: Registry;
  received(method: string): void;
  handled(method: string, status: number, seconds: number): void;
  dropped(method: string, reason: DropReason): void;
}

export function createProxyMetrics(): ProxyMetrics {
  const registry = new Registry();
  const registers = [registry];
  registerProcessMetrics(registry);
  const requests = new Counter({
    name: "etcd_proxy_requests_total",
    help: "Counter requests incoming by method.",
    labelNames: ["method"],
    registers,
  });
  const handled = new Counter({
    name: "etcd_proxy_handled_total",
    help: "Counter of requests fully handled (by authoratitave servers)",
    labelNames: ["code", "method"],
    registers,
  });
  const dropped = new Counter({
    name: "etcd_proxy_dropped_total",
    help: "Counter of requests dropped on the proxy.",
    labelNames: ["method", "proxying_error"],
    registers,
  });
  const durations = new Histogram({
    name: "etcd_proxy_handling_duration_seconds",
    help: "Bucketed histogram of handling time of successful events (non-watches), by method (GET/PUT etc.).",
    labelNames: ["method"],
    // From half a millisecond to two seconds.
    buckets: exponentialBuckets(0.0005, 2, 13),
    registers,
  });
  return {
    registry,
    received: (method) => requests.labels(method).inc(),
    handled(method, status, seconds) {
      handled.labels(String(status), method).inc();
      durations.labels(method).observe(seconds);
    },
    dropped: (method, reason) => dropped.labels(method, reason).inc(),
  };
}
