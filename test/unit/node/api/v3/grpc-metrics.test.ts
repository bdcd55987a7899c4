/** The metrics of calls and client versions. */
import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createGrpcMetrics } from "#node/api/v3/grpc-metrics.ts";

function open(
  isExtensive = false,
): { registry: Registry; logged: string[] } & ReturnType<typeof createGrpcMetrics> {
  const registry = new Registry();
  const logged: string[] = [];
  const logger = createLogger("info", (line) => logged.push(line));
  return { registry, logged, ...createGrpcMetrics(registry, isExtensive, logger, 300) };
}

async function lines(registry: Registry, pattern: RegExp): Promise<readonly string[]> {
  return (await registry.metrics()).split("\n").filter((line) => pattern.test(line) && !line.startsWith("#"));
}

test("gRPC metrics start at zero and count calls by status code", async () => {
  const { registry, getMethodMetrics: ofMethod } = open();
  const put = ofMethod("/etcdserverpb.KV/Put", "unary");
  const labels = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"';
  expect(await lines(registry, /grpc_server_started_total/)).toEqual([
    `grpc_server_started_total{${labels}} 0`,
  ]);
  put.started();
  put.received(10);
  put.sent(20);
  put.handled(Code.ok, 0.001);
  put.started();
  put.handled(Code.deadlineExceeded, 0.001);
  expect(await lines(registry, / [1-9]/)).toEqual([
    `grpc_server_started_total{${labels}} 2`,
    `grpc_server_msg_received_total{${labels}} 1`,
    `grpc_server_msg_sent_total{${labels}} 1`,
    `grpc_server_handled_total{grpc_code="OK",${labels}} 1`,
    `grpc_server_handled_total{grpc_code="DeadlineExceeded",${labels}} 1`,
    "etcd_network_client_grpc_received_bytes_total 10",
    "etcd_network_client_grpc_sent_bytes_total 20",
  ]);
  expect(await lines(registry, /handled_total/)).toHaveLength(17);
  expect(await lines(registry, /handling_seconds/)).toEqual([]);
});

test("a method keeps one set of counters, however often the web pages ask for it", () => {
  const { getMethodMetrics: ofMethod } = open();
  expect(ofMethod("/etcdserverpb.KV/Range", "unary")).toBe(ofMethod("/etcdserverpb.KV/Range", "unary"));
});

test("slow unary calls are logged at a limited rate, and long streams are not logged", () => {
  const { logged, getMethodMetrics: ofMethod } = open();
  ofMethod("/etcdserverpb.Watch/Watch", "bidi_stream").handled(Code.ok, 100);
  expect(logged).toEqual([]);
  const put = ofMethod("/etcdserverpb.KV/Put", "unary");
  for (let count = 0; count < 1000; count++) put.handled(Code.ok, 0.4);
  expect(logged.length).toBeLessThan(10);
  expect(JSON.parse(logged[0] ?? "{}")).toMatchObject({
    level: "warn",
    msg: "request stats",
    "time spent": "0.400s",
    "response type": "/etcdserverpb.KV/Put",
  });
});

test("call durations are reported with extensive metrics", async () => {
  const { registry, getMethodMetrics: ofMethod } = open(true);
  ofMethod("/etcdserverpb.KV/Put", "unary").handled(Code.ok, 0.1);
  expect(await lines(registry, /grpc_server_handling_seconds_count/)).toHaveLength(1);
});

test("client requests are counted by API version, with a limit on distinct versions", async () => {
  const { registry, ...metrics } = open();
  metrics.countRequest("unary", "3.5");
  metrics.countRequest("unary", undefined);
  for (let at = 0; at < 200; at += 1) metrics.countRequest("stream", `x${at}`);
  const counted = await lines(registry, /etcd_server_client_requests_total/);
  expect(counted).toContain('etcd_server_client_requests_total{client_api_version="3.5",type="unary"} 1');
  expect(counted).toContain('etcd_server_client_requests_total{client_api_version="unknown",type="unary"} 1');
  expect(counted).toContain(
    'etcd_server_client_requests_total{client_api_version="other",type="stream"} 100',
  );
  expect(counted).toHaveLength(103);
});
