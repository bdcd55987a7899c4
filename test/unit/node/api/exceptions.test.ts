/** An unexpected exception ends its request only. If one escaped, vitest would fail the run. */

import { ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { PutRequestSchema, WatchRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { InvariantError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { encodeGrpcCalls } from "#test/rigs/attacks/requests.ts";
import { connectWebSocket } from "#test/support/web-socket.ts";
import { data, message } from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { serve } from "#test/unit/etcd-api/server/support/serving.ts";
import { servePeers } from "../peer/support/handler.ts";
import { openProxy } from "../proxy/support.ts";
import { serveApi } from "./v2/support/serve.ts";
import { serveGateway } from "./v3/gateway/support/serve.ts";
import { PUT } from "./v3/support/methods.ts";
import { bytes, openApi } from "./v3/support/open.ts";

const INTERNAL = "internal error; see the server's log";
const BUG = new InvariantError("a planted bug");
const throws = (): never => {
  throw BUG;
};
const rejects = (): Promise<never> => Promise.reject(BUG);
const FAILURES = [
  ["throws", throws],
  ["rejects", rejects],
] as const;

async function fetchOutcome(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  return `${response.status} ${(await response.text()).trim()}`;
}

test.each(FAILURES)("a v2 handler that %s answers 500, and logs one line a second", async (_how, fail) => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { url, node, logged } = await serveApi();
  node.propose = fail;
  const form = { method: "PUT", body: new URLSearchParams({ value: "v" }) };
  expect(await fetchOutcome(`${url}/v2/keys/a?prevValue=secret`, form)).toBe(`500 ${INTERNAL}`);
  expect(await fetchOutcome(`${url}/v2/keys/a`, { method: "DELETE" })).toBe(`500 ${INTERNAL}`);
  expect(await fetchOutcome(`${url}/health`)).toBe(`500 ${INTERNAL}`);
  expect(logged.map((line): unknown => JSON.parse(line))).toMatchObject([
    { level: "error", request: "PUT /v2/keys/a", stacktrace: BUG.stack, "node-version": process.version },
  ]);
});

test.each(FAILURES)("a v3 method that %s fails with Internal", async (_how, fail) => {
  const { api, node } = openApi();
  const logged: string[] = [];
  const { port } = await serve({
    methods: api.methods,
    logger: createLogger("error", (line) => logged.push(line)),
  });
  node.propose = fail;
  const client = await RawClient.connect(port);
  client.send(encodeGrpcCalls(1, "KV/Put", encodeMessage(PutRequestSchema, { key: bytes("a") })));
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "13", "grpc-message": INTERNAL });
  expect(logged.join()).toContain(`"request":"${getMethodPath(PUT)}"`);
});

test.each([
  ["kv/put", '{"key":"YQ=="}'],
  ["watch", '{"create_request":{"key":"YQ=="}}'],
  ["lease/keepalive", '{"ID":1}'],
  ["election/observe", '{"name":"YQ=="}'],
])("an exception in /v3/%s is an error over HTTP and over WebSocket", async (path, body) => {
  const { url, port, node } = await serveGateway();
  Object.assign(node, { propose: rejects, leaseKeepAlive: rejects, linearize: rejects });
  node.watches.watch = throws;
  expect(await fetchOutcome(`${url}/v3/${path}`, { method: "POST", body })).toMatch(/^500 .*internal error/);
  const { socket, waitForMessages: received } = await connectWebSocket(`ws://127.0.0.1:${port}/v3/${path}`);
  socket.send(body);
  expect(await received(1)).toEqual([expect.stringContaining(INTERNAL)]);
});

test("the gateway calls a single-request method once, even if the body has several JSON values", async () => {
  const { url, node } = await serveGateway();
  const snapshot = vi.spyOn(node, "snapshot");
  await fetchOutcome(`${url}/v3/maintenance/snapshot`, { method: "POST", body: "{}{}{}" });
  expect(snapshot).toHaveBeenCalledOnce();
});

test.each([
  ["a malformed message", data(1, message(Uint8Array.of(0xff)), false), Code.internal],
  ["an oversized message", data(1, Buffer.from("00ffffffff", "hex"), false), Code.resourceExhausted],
  ["a truncated message", data(1, Buffer.of(0)), Code.internal],
])("%s ends a watch stream and releases its watches", async (_cause, frame, code) => {
  const { api, node } = openApi();
  const cancel = vi.spyOn(node.watches, "cancel");
  const client = await RawClient.connect((await serve({ methods: api.methods })).port);
  const requestUnion = { case: "createRequest", value: { key: bytes("a") } } as const;
  client.send(encodeGrpcCalls(1, "Watch/Watch", encodeMessage(WatchRequestSchema, { requestUnion })), frame);
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": String(code) });
  expect(cancel).toHaveBeenCalledOnce();
});

test("a failed write ends a gateway watch and releases it, and the put succeeds", async () => {
  const { url, node } = await serveGateway();
  const cancel = vi.spyOn(node.watches, "cancel");
  const watch = await fetch(`${url}/v3/watch`, { method: "POST", body: '{"create_request":{"key":"YQ=="}}' });
  const write = vi.spyOn(ServerResponse.prototype, "write").mockImplementationOnce(throws);
  onTestFinished(() => write.mockRestore());
  expect(await fetchOutcome(`${url}/v3/kv/put`, { method: "POST", body: '{"key":"YQ=="}' })).toMatch(/^200/);
  expect(await watch.text()).toContain(INTERNAL);
  expect(cancel).toHaveBeenCalledOnce();
});

test("an exception on the peer port answers 500", async () => {
  const url = await servePeers({ members: throws, promote: rejects });
  expect(await fetchOutcome(`${url}/members`)).toBe(`500 ${INTERNAL}`);
  expect(await fetchOutcome(`${url}/members/promote/1`, { method: "POST" })).toBe(`500 ${INTERNAL}`);
});

test("an exception in the v2 proxy answers 500", async () => {
  const { url, metrics } = await openProxy([]);
  metrics.registry.metrics = rejects;
  expect(await fetchOutcome(`${url}/metrics`)).toBe(`500 ${INTERNAL}`);
});
