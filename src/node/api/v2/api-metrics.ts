/**
 * The metrics of the HTTP API, and node metrics that are read at scrape time. Names are etcd's. Source: etcd
 * `server/etcdserver/api/v2http/metrics.go`, `etcdhttp/health.go`, `v2store/metrics.go`, `etcdserver/metrics.go`.
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { Counter, Gauge, type Registry } from "prom-client";
import { exponentialBounds, PlainHistogram } from "#lib/plain-histogram.ts";
import { registerProcessMetrics } from "#lib/process-metrics.ts";
import type { OperationCount, StoreMetrics } from "#node/state/v2store/statistics.ts";
import { computedCounters, computedGauges, registerPlainHistograms } from "../computed-metrics.ts";
import { isLearner, type NodePort } from "./node-port.ts";

export interface ApiMetrics {
  /** Counts a valid and authorized request for keys. @param method The HTTP method, or `QGET`. */
  received(method: string): void;
  completed(method: string, seconds: number): void;
  failed(method: string, status: number): void;
  healthChecked(isHealthy: boolean): void;
  healthCheckDone(type: string, name: string, succeeded: boolean): void;
}

export function createApiMetrics(registry: Registry, node: NodePort): ApiMetrics {
  const registers = [registry];
  registerProcessMetrics(registry);
  registerNodeGauges(registry, node);
  registerStoreMetrics(registry, node);
  registerFiles(registry);

  // These two change with every request, so they avoid prom-client's lookup of labels.
  const received = new Map<string, number>();
  const durations = new Map<string, PlainHistogram>();
  void new Counter({
    name: "etcd_http_received_total",
    help: "Counter of requests received into the system (successfully parsed and authd).",
    labelNames: ["method"],
    registers,
    collect() {
      this.reset();
      for (const [method, count] of received) this.inc({ method }, count);
    },
  });
  const failed = new Counter({
    name: "etcd_http_failed_total",
    help: "Counter of handle failures of requests (non-watches), by method (GET/PUT etc.) and code (400, 500 etc.).",
    labelNames: ["code", "method"],
    registers,
  });
  registerPlainHistograms(registry, {
    name: "etcd_http_successful_duration_seconds",
    help: "Bucketed histogram of processing time (s) of successfully handled requests (non-watches), by method (GET/PUT etc.).",
    histograms: () => [...durations].map(([method, histogram]) => ({ labels: { method }, histogram })),
  });
  const healthy = new Counter({
    name: "etcd_server_health_success",
    help: "The total number of successful health checks",
    registers,
  });
  const unhealthy = new Counter({
    name: "etcd_server_health_failures",
    help: "The total number of failed health checks",
    registers,
  });
  const check = new Gauge({
    name: "etcd_server_healthcheck",
    help: "The result of each kind of healthcheck.",
    labelNames: ["name", "type"],
    registers,
  });
  const checks = new Counter({
    name: "etcd_server_healthchecks_total",
    help: "The total number of each kind of healthcheck.",
    labelNames: ["name", "status", "type"],
    registers,
  });

  return {
    received: (method) => void received.set(method, (received.get(method) ?? 0) + 1),
    completed(method, seconds) {
      if (!durations.has(method)) durations.set(method, new PlainHistogram(exponentialBounds(0.0005, 2, 13)));
      durations.get(method)?.add(seconds);
    },
    failed: (method, status) => failed.labels(String(status), method).inc(),
    healthChecked: (isHealthy) => (isHealthy ? healthy : unhealthy).inc(),
    healthCheckDone(type, name, succeeded) {
      check.labels(name, type).set(succeeded ? 1 : 0);
      checks.labels(name, succeeded ? "success" : "error", type).inc();
    },
  };
}

function registerNodeGauges(registry: Registry, node: NodePort): void {
  const { memberId } = node;
  const gauge = computedGauges(registry);
  /** Registers a gauge that is always 1 and carries its information in a label. */
  const label = (name: string, help: string, labelName: string, text: () => string | undefined): void =>
    void new Gauge({
      name,
      help,
      labelNames: [labelName],
      registers: [registry],
      collect() {
        this.reset();
        const value = text();
        if (value !== undefined) this.set({ [labelName]: value }, 1);
      },
    });
  gauge("etcd_server_has_leader", "Whether or not a leader exists. 1 is existence, 0 is not.", () =>
    node.leader === 0n ? 0 : 1,
  );
  gauge("etcd_server_is_leader", "Whether or not this member is a leader. 1 if is, 0 otherwise.", () =>
    node.leader === memberId ? 1 : 0,
  );
  gauge("etcd_server_is_learner", "Whether or not this member is a learner. 1 if is, 0 otherwise.", () =>
    Number(isLearner(node)),
  );
  gauge(
    "etcd_server_proposals_committed_total",
    "The total number of consensus proposals committed.",
    () => node.raftStatus().commit,
  );
  gauge(
    "etcd_server_proposals_applied_total",
    "The total number of consensus proposals applied.",
    () => node.raftStatus().applied,
  );
  label(
    "etcd_server_version",
    "Which version is running. 1 for 'server_version' label with current version.",
    "server_version",
    () => node.serverVersion,
  );
  label(
    "etcd_server_id",
    "Server or member ID in hexadecimal format. 1 for 'server_id' label with current ID.",
    "server_id",
    () => memberId.toString(16),
  );
  label(
    "etcd_cluster_version",
    "Which version is running. 1 for 'cluster_version' label with current cluster version",
    "cluster_version",
    () => node.clusterVersion?.split(".").slice(0, 2).join("."),
  );
}

function registerStoreMetrics(registry: Registry, node: NodePort): void {
  const metrics = (): StoreMetrics => node.store.metrics;
  const gauge = computedGauges(registry);
  const counter = computedCounters(registry, "etcd_debugging_store_");
  const byAction = (
    name: string,
    help: string,
    counts: () => Readonly<Record<string, OperationCount>>,
    value: (count: OperationCount) => number,
  ): void => {
    void new Counter({
      name: `etcd_debugging_store_${name}`,
      help,
      labelNames: ["action"],
      registers: [registry],
      collect() {
        this.reset();
        for (const [action, count] of Object.entries(counts())) this.inc({ action }, value(count));
      },
    });
  };
  const all = ({ succeeded, failed }: OperationCount): number => succeeded + failed;
  const failures = ({ failed }: OperationCount): number => failed;
  const reads = (): StoreMetrics["reads"] => metrics().reads;
  const writes = (): StoreMetrics["writes"] => metrics().writes;

  byAction(
    "reads_total",
    "Total number of reads action by (get/getRecursive), local to this member.",
    reads,
    all,
  );
  byAction(
    "reads_failed_total",
    "Failed read actions by (get/getRecursive), local to this member.",
    reads,
    failures,
  );
  byAction(
    "writes_total",
    "Total number of writes (e.g. set/compareAndDelete) seen by this member.",
    writes,
    all,
  );
  byAction(
    "writes_failed_total",
    "Failed write actions (e.g. set/compareAndDelete), seen by this member.",
    writes,
    failures,
  );
  counter("expires_total", "Total number of expired keys.", () => metrics().expires);
  counter(
    "watch_requests_total",
    "Total number of incoming watch requests (new or reestablished).",
    () => metrics().watchRequests,
  );
  gauge("etcd_debugging_store_watchers", "Count of currently active watchers.", () => metrics().watchers);
}

/** Registers file descriptor metrics on systems with /proc. Source: etcd `pkg/runtime/fds_linux.go`. */
function registerFiles(registry: Registry): void {
  if (!existsSync("/proc/self/fd")) return;
  const gauge = computedGauges(registry);
  gauge("os_fd_used", "The number of used file descriptors.", () => readdirSync("/proc/self/fd").length);
  const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1] ?? 0);
  gauge("os_fd_limit", "The file descriptor limit.", () => limit);
}
