/**
 * gRPC call metrics under etcd's names. Counts are plain numbers that are read at scrape time, because the library's
 * counters would add 3 µs to a range that takes 16 µs. Source: github.com/grpc-ecosystem/go-grpc-prometheus
 * `server_metrics.go`, etcd `server/etcdserver/api/v3rpc/metrics.go`, `interceptor.go`.
 */

import type { Histogram, Registry } from "@prometheus-io/client";
import type { Logger } from "pino";
import { getGoCodeName } from "#etcd-api/proto/format-go-rpc-error.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import type { RpcType } from "#etcd-api/proto/rpc-method.ts";
import type { MethodMetrics } from "#etcd-api/server/call-host.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { type MetricSample, Metrics } from "#lib/metrics.ts";

/** The limit on distinct client versions, because a client can claim any version. The rest are counted as "other". */
const VERSIONS_MAX = 100;
/** A longer version is counted as "other", because every scrape repeats it. */
const VERSION_LENGTH_MAX = 64;
const CODES = Object.values(Code);
const LABELS = ["grpc_method", "grpc_service", "grpc_type"];

export interface GrpcMetrics {
  /** Counts a request. @param version The API version that the client reports, if any. */
  readonly countRequest: (type: "unary" | "stream", version: string | undefined) => void;
  /** Returns the counters of one method, which all its callers share. */
  readonly getMethodMetrics: (path: string, type: RpcType) => MethodMetrics;
}

interface Counts {
  /** The values of `LABELS`. */
  readonly labels: readonly string[];
  started: number;
  received: number;
  sent: number;
  /** Finished calls, indexed by status code. */
  readonly handled: number[];
}

/**
 * Registers the gRPC metrics.
 * @param isExtensive `--metrics extensive`, which adds a histogram of call durations.
 */
export function createGrpcMetrics(
  registry: Registry,
  isExtensive: boolean,
  logger: Logger,
  slowCallMs: number,
): GrpcMetrics {
  const metrics = new Metrics(registry);
  const methods: Counts[] = [];
  const bytes = { received: 0, sent: 0 };
  registerCalls(metrics, methods);
  registerBytes(metrics, bytes);
  const durations = isExtensive ? createDurationHistogram(metrics) : undefined;
  const byPath = new Map<string, MethodMetrics>();
  return {
    countRequest: createRequestCounter(metrics),
    getMethodMetrics(path, type) {
      const known = byPath.get(path);
      if (known !== undefined) return known;
      const [service = "", method = ""] = path.slice(1).split("/");
      const labels = [method, service, type];
      const counts: Counts = { labels, started: 0, received: 0, sent: 0, handled: CODES.map(() => 0) };
      methods.push(counts);
      const duration = durations?.labels(...labels);
      const warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
      const created: MethodMetrics = {
        started() {
          counts.started += 1;
        },
        received(length) {
          counts.received += 1;
          bytes.received += length;
        },
        sent(length) {
          counts.sent += 1;
          bytes.sent += length;
        },
        handled(code, seconds) {
          counts.handled[code] = (counts.handled[code] ?? 0) + 1;
          duration?.observe(seconds);
          if (seconds * 1000 > slowCallMs && type === "unary")
            warn(
              { "time spent": `${seconds.toFixed(3)}s`, "response type": path, code: getGoCodeName(code) },
              "request stats",
            );
        },
      };
      byPath.set(path, created);
      return created;
    },
  };
}

function registerCalls(metrics: Metrics, methods: readonly Counts[]): void {
  const counter = (name: string, help: string, count: (counts: Counts) => number): void => {
    const read = (): MetricSample[] => methods.map((counts) => [...counts.labels, count(counts)]);
    metrics.computedCounter(`grpc_server_${name}`, help, read, LABELS);
  };
  counter("started_total", "Total number of RPCs started on the server.", ({ started }) => started);
  counter(
    "msg_received_total",
    "Total number of RPC stream messages received on the server.",
    ({ received }) => received,
  );
  counter("msg_sent_total", "Total number of gRPC stream messages sent by the server.", ({ sent }) => sent);
  metrics.computedCounter(
    "grpc_server_handled_total",
    "Total number of RPCs completed on the server, regardless of success or failure.",
    () =>
      methods.flatMap(({ labels, handled }) =>
        CODES.map((code): MetricSample => [getGoCodeName(code), ...labels, handled[code] ?? 0]),
      ),
    ["grpc_code", ...LABELS],
  );
}

function registerBytes(metrics: Metrics, bytes: Readonly<Record<"received" | "sent", number>>): void {
  metrics.computedCounter(
    "etcd_network_client_grpc_received_bytes_total",
    "The total number of bytes received from grpc clients.",
    () => bytes.received,
  );
  metrics.computedCounter(
    "etcd_network_client_grpc_sent_bytes_total",
    "The total number of bytes sent to grpc clients.",
    () => bytes.sent,
  );
}

function createDurationHistogram(metrics: Metrics): Histogram {
  return metrics.histogram(
    "grpc_server_handling_seconds",
    "Histogram of response latency (seconds) of gRPC that had been application-level handled by the server.",
    LABELS,
  );
}

function createRequestCounter(metrics: Metrics): GrpcMetrics["countRequest"] {
  const counts = { unary: new Map<string, number>(), stream: new Map<string, number>() };
  metrics.computedCounter(
    "etcd_server_client_requests_total",
    "The total number of client requests per client version.",
    () =>
      Object.entries(counts).flatMap(([type, versions]) =>
        [...versions].map(([version, count]): MetricSample => [version, type, count]),
      ),
    ["client_api_version", "type"],
  );
  return (type, version = "unknown") => {
    const versions = counts[type];
    const label =
      versions.has(version) || (versions.size < VERSIONS_MAX && version.length <= VERSION_LENGTH_MAX)
        ? version
        : "other";
    versions.set(label, (versions.get(label) ?? 0) + 1);
  };
}
