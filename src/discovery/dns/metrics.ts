/** The Prometheus metrics of the DNS server. Each scrape reads them from its statistics. */
import { Counter, Gauge, Registry as MetricRegistry } from "prom-client";
import type { DnsServer } from "./server.ts";

export function dnsMetrics(dns: Pick<DnsServer, "stats">): MetricRegistry {
  const registry = new MetricRegistry();
  const total = (name: string, help: string, label: string, read: () => Record<string, number>): Counter =>
    new Counter({
      name,
      help,
      labelNames: [label],
      registers: [registry],
      collect() {
        this.reset();
        for (const [value, count] of Object.entries(read())) this.inc({ [label]: value }, count);
      },
    });
  const gauge = (name: string, help: string, read: () => number): Gauge =>
    new Gauge({
      name,
      help,
      registers: [registry],
      collect() {
        this.set(read());
      },
    });

  total("quorate_dns_queries_total", "DNS queries that were answered", "transport", () => ({
    udp: dns.stats.udpQueries,
    tcp: dns.stats.tcpQueries,
  }));
  total("quorate_dns_answer_cache_total", "DNS answers by source", "result", () => ({
    hit: dns.stats.cache.hits,
    miss: dns.stats.cache.misses,
  }));
  total("quorate_dns_limited_total", "UDP queries redirected to TCP by the rate limit", "action", () => ({
    truncated: dns.stats.rateLimited,
  }));
  total("quorate_dns_transfers_total", "Zone transfers served", "type", () => ({
    axfr: dns.stats.transfers,
  }));
  gauge("quorate_dns_tcp_connections", "Open DNS connections over TCP", () => dns.stats.tcpConnections);
  gauge("quorate_dns_answer_cache_bytes", "Size of cached DNS answers in bytes", () => dns.stats.cache.bytes);
  return registry;
}
