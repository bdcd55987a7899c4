/**
 * The metrics of the HTTP API, and node metrics that are read at scrape time. Names are etcd's. Source: etcd
 * `server/etcdserver/api/v2http/metrics.go`, `etcdhttp/health.go`, `v2store/metrics.go`, `etcdserver/metrics.go`.
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { exponentialBuckets, type Registry } from "@prometheus-io/client";
import type { OperationCount } from "#etcd-core/state/v2store/statistics.ts";
import { type MetricSample, Metrics } from "#lib/metrics.ts";
import { registerProcessMetrics } from "#lib/process-metrics.ts";
import { isLearner, type V2Node } from "./v2-node.ts";

export interface ApiMetrics {
  /** Counts a valid and authorized request for keys. @param method The HTTP method, or `QGET`. */
  countReceived(method: string): void;
  recordDuration(method: string, seconds: number): void;
  countFailure(method: string, status: number): void;
  countHealthProbe(isHealthy: boolean): void;
  recordHealthCheck(type: string, name: string, succeeded: boolean): void;
}

export function createApiMetrics(registry: Registry, node: V2Node): ApiMetrics {
  const metrics = new Metrics(registry);
  registerProcessMetrics(registry);
  registerNodeGauges(metrics, node);
  registerStoreMetrics(registry, node);
  registerFileMetrics(metrics);

  const received = metrics.counter(
    "etcd_http_received_total",
    "Counter of requests received into the system (successfully parsed and authd).",
    ["method"],
  );
  const failed = metrics.counter(
    "etcd_http_failed_total",
    "Counter of handle failures of requests (non-watches), by method (GET/PUT etc.) and code (400, 500 etc.).",
    ["code", "method"],
  );
  const durations = metrics.histogram(
    "etcd_http_successful_duration_seconds",
    "Bucketed histogram of processing time (s) of successfully handled requests (non-watches), by method (GET/PUT etc.).",
    ["method"],
    exponentialBuckets(0.0005, 2, 13),
  );
  const healthy = metrics.counter(
    "etcd_server_health_success",
    "The total number of successful health checks",
  );
  const unhealthy = metrics.counter(
    "etcd_server_health_failures",
    "The total number of failed health checks",
  );
  const check = metrics.gauge("etcd_server_healthcheck", "The result of each kind of healthcheck.", [
    "name",
    "type",
  ]);
  const checks = metrics.counter(
    "etcd_server_healthchecks_total",
    "The total number of each kind of healthcheck.",
    ["name", "status", "type"],
  );

  return {
    countReceived: (method) => received.inc({ method }),
    recordDuration: (method, seconds) => durations.observe({ method }, seconds),
    countFailure: (method, status) => failed.labels(String(status), method).inc(),
    countHealthProbe: (isHealthy) => (isHealthy ? healthy : unhealthy).inc(),
    recordHealthCheck(type, name, succeeded) {
      check.labels(name, type).set(succeeded ? 1 : 0);
      checks.labels(name, succeeded ? "success" : "error", type).inc();
    },
  };
}

function registerNodeGauges(metrics: Metrics, node: V2Node): void {
  const { memberId } = node;
  const gauge = metrics.computedGauge.bind(metrics);
  /** Registers a gauge that is always 1 and carries its information in a label. */
  const label = (name: string, help: string, labelName: string, text: () => string | undefined): void => {
    const read = (): MetricSample[] => {
      const value = text();
      return value === undefined ? [] : [[value, 1]];
    };
    gauge(name, help, read, [labelName]);
  };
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

function registerStoreMetrics(registry: Registry, node: V2Node): void {
  const metrics = new Metrics(registry, "etcd_debugging_store_");
  const registerByAction = (kind: "reads" | "writes", help: string, failedHelp: string): void => {
    const read = (value: (count: OperationCount) => number) => (): MetricSample[] =>
      Object.entries(node.store.metrics[kind]).map(([action, count]) => [action, value(count)]);
    const all = read(({ succeeded, failed }) => succeeded + failed);
    const failures = read(({ failed }) => failed);
    metrics.computedCounter(`${kind}_total`, help, all, ["action"]);
    metrics.computedCounter(`${kind}_failed_total`, failedHelp, failures, ["action"]);
  };
  registerByAction(
    "reads",
    "Total number of reads action by (get/getRecursive), local to this member.",
    "Failed read actions by (get/getRecursive), local to this member.",
  );
  registerByAction(
    "writes",
    "Total number of writes (e.g. set/compareAndDelete) seen by this member.",
    "Failed write actions (e.g. set/compareAndDelete), seen by this member.",
  );
  metrics.computedCounter("expires_total", "Total number of expired keys.", () => node.store.metrics.expires);
  metrics.computedCounter(
    "watch_requests_total",
    "Total number of incoming watch requests (new or reestablished).",
    () => node.store.metrics.watchRequests,
  );
  metrics.computedGauge("watchers", "Count of currently active watchers.", () => node.store.metrics.watchers);
}

/** Registers file descriptor metrics on systems with /proc. Source: etcd `pkg/runtime/fds_linux.go`. */
function registerFileMetrics(metrics: Metrics): void {
  if (!existsSync("/proc/self/fd")) return;
  const gauge = metrics.computedGauge.bind(metrics);
  gauge("os_fd_used", "The number of used file descriptors.", () => readdirSync("/proc/self/fd").length);
  const limit = Number(/^Max open files +(\d+)/m.exec(readFileSync("/proc/self/limits", "latin1"))?.[1] ?? 0);
  gauge("os_fd_limit", "The file descriptor limit.", () => limit);
}
