/** The metrics of a gRPC proxy, with etcd's names. Source: etcd `server/proxy/grpcproxy/metrics.go`. */
import { Counter, Gauge, type Registry } from "#lib/prom-client.ts";

export interface GrpcProxyMetrics {
  cacheHits: number;
  cacheMisses: number;
  /** The current number of cached responses. */
  cacheKeys: number;
  /** The current number of watchers that joined another watcher's watch. */
  watchersCoalescing: number;
  /** Deliveries of events to watchers beyond the first of each watch. */
  eventsCoalescing: number;
}

export function createGrpcProxyMetrics(registry: Registry): GrpcProxyMetrics {
  const counts: GrpcProxyMetrics = {
    cacheHits: 0,
    cacheMisses: 0,
    cacheKeys: 0,
    watchersCoalescing: 0,
    eventsCoalescing: 0,
  };
  const gauge = (name: string, help: string, read: () => number): void => {
    const metric: Gauge = new Gauge({
      name: `etcd_grpc_proxy_${name}`,
      help,
      registers: [registry],
      collect: (): void => metric.set(read()),
    });
  };
  gauge("cache_hits_total", "Total number of cache hits", () => counts.cacheHits);
  gauge("cache_keys_total", "Total number of keys/ranges cached", () => counts.cacheKeys);
  gauge("cache_misses_total", "Total number of cache misses", () => counts.cacheMisses);
  gauge(
    "watchers_coalescing_total",
    "Total number of current watchers coalescing",
    () => counts.watchersCoalescing,
  );
  const events: Counter = new Counter({
    name: "etcd_grpc_proxy_events_coalescing_total",
    help: "Total number of events coalescing",
    registers: [registry],
    collect(): void {
      events.reset();
      events.inc(counts.eventsCoalescing);
    },
  });
  return counts;
}
