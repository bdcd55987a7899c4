import { expect, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  HealthCheckRequestSchema,
  HealthCheckResponse_ServingStatus,
  HealthCheckResponseSchema,
} from "#etcd-api/proto/gen/health_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { TestCall, TestStream } from "./support/calls.ts";
import { type Opened, openApi } from "./support/open.ts";

const CHECK = "/grpc.health.v1.Health/Check";
const WATCH = "/grpc.health.v1.Health/Watch";

function check({ api }: Opened, service = ""): HealthCheckResponse_ServingStatus {
  const method = api.methods.get(CHECK);
  if (method?.type !== "unary") throw new Error("no check");
  const answer = method.handle(encodeMessage(HealthCheckRequestSchema, { service }), new TestCall(CHECK));
  if (!(answer instanceof Uint8Array)) throw new Error("it is known at once");
  return decodeMessage(HealthCheckResponseSchema, answer).status;
}

function watch({ api }: Opened, service = ""): TestStream {
  const method = api.methods.get(WATCH);
  if (method?.type !== "server_stream") throw new Error("no watch");
  const stream = new TestStream(new TestCall(WATCH));
  method.open(encodeMessage(HealthCheckRequestSchema, { service }), stream);
  return stream;
}

const listStatuses = (stream: TestStream): HealthCheckResponse_ServingStatus[] =>
  stream.written.map((message) => decodeMessage(HealthCheckResponseSchema, message).status);

test("the gRPC health check reports SERVING, and NotFound for a named service", () => {
  const opened = openApi();
  expect(check(opened)).toBe(HealthCheckResponse_ServingStatus.SERVING);
  expect(() => check(opened, "etcdserverpb.KV")).toThrow(
    expect.objectContaining({ code: Code.notFound, message: "unknown service" }),
  );
});

test("the gRPC health check reports SERVING during defragmentation, unless configured not to", () => {
  const opened = openApi();
  opened.node.isDefragmenting = true;
  expect(check(opened)).toBe(HealthCheckResponse_ServingStatus.SERVING);
  const strict = openApi({ stopGrpcOnDefrag: true });
  strict.node.isDefragmenting = true;
  expect(check(strict)).toBe(HealthCheckResponse_ServingStatus.NOT_SERVING);
});

test("a gRPC health watch gets each change until it is canceled or the server stops", () => {
  vi.useFakeTimers();
  try {
    const opened = openApi({ stopGrpcOnDefrag: true });
    const stays = watch(opened);
    const leaves = watch(opened);
    opened.node.isDefragmenting = true;
    vi.advanceTimersByTime(1000);
    leaves.call.cancel();
    opened.node.isDefragmenting = false;
    vi.advanceTimersByTime(1000);
    const { SERVING, NOT_SERVING } = HealthCheckResponse_ServingStatus;
    expect(listStatuses(stays)).toEqual([SERVING, NOT_SERVING, SERVING]);
    expect(listStatuses(leaves)).toEqual([SERVING, NOT_SERVING]);
    opened.api.close();
    expect(stays.status).toMatchObject({ message: "etcdserver: server stopped" });
    expect(leaves.status).toBeUndefined();
  } finally {
    vi.useRealTimers();
  }
});

test("a gRPC health watch of an unknown service reports SERVICE_UNKNOWN and stays open", () => {
  const stream = watch(openApi(), "other");
  expect(listStatuses(stream)).toEqual([HealthCheckResponse_ServingStatus.SERVICE_UNKNOWN]);
  expect(stream.status).toBeUndefined();
});
