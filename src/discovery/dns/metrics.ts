/** The Prometheus metrics of the DNS server. Each scrape reads them from its statistics. */

import { Registry as MetricRegistry } from "@prometheus-io/client";
import { Metrics } from "#lib/metrics.ts";
import type { DnsServer } from "./server.ts";

export function createDnsMetrics(dns: Pick<DnsServer, "stats">): MetricRegistry {
  const registry = new MetricRegistry();
  const metrics = new Metrics(registry);
  const addCounter = (name: string, help: string, label: string, read: () => Record<string, number>): void =>
    metrics.computedCounter(name, help, () => Object.entries(read()), [label]);
  const gauge = metrics.computedGauge.bind(metrics);

  addCounter("quorate_dns_queries_total", "DNS queries that were answered", "transport", () => ({
    udp: dns.stats.udpQueries,
    tcp: dns.stats.tcpQueries,
  }));
  addCounter("quorate_dns_answer_cache_total", "DNS answers by source", "result", () => ({
    hit: dns.stats.cache.hits,
    miss: dns.stats.cache.misses,
  }));
  addCounter(
    "quorate_dns_limited_total",
    "UDP queries redirected to TCP by the rate limit",
    "action",
    () => ({
      truncated: dns.stats.rateLimited,
    }),
  );
  addCounter("quorate_dns_transfers_total", "Zone transfers served", "type", () => ({
    axfr: dns.stats.transfers,
  }));
  gauge("quorate_dns_tcp_connections", "Open DNS connections over TCP", () => dns.stats.tcpConnections);
  gauge("quorate_dns_answer_cache_bytes", "Size of cached DNS answers in bytes", () => dns.stats.cache.bytes);
  return registry;
}
