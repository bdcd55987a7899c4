/** An unexpected exception ends its request only. If one escaped, vitest would fail the run. */
import { expect, onTestFinished, test, vi } from "vitest";
import { InvariantError } from "../../../src/lib/errors.ts";
import {
  encodeWatchRequest,
  newPutRequest,
  newWatchCreateRequest,
  newWatchRequest,
} from "../../../src/wire/proto/gen/rpc.ts";
import { Code } from "../../../src/wire/proto/rpc-error.ts";
import { connectWebSocket } from "../../support/web-socket.ts";
import { openProxy } from "../../tools/proxy/support.ts";
import { servePeers } from "../peer/support/handler.ts";
import { serveApi } from "./v2/support/serve.ts";
import { serveGateway } from "./v3/gateway/support/serve.ts";
import { ask, openStream, refusalOf, turns } from "./v3/support/calls.ts";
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

async function outcomeOf(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  return `${response.status} ${(await response.text()).trim()}`;
}

test.each(FAILURES)("a v2 handler that %s answers 500, and logs one line a second", async (_how, fail) => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const { url, node, logged } = await serveApi();
  node.propose = fail;
  const form = { method: "PUT", body: new URLSearchParams({ value: "v" }) };
  expect(await outcomeOf(`${url}/v2/keys/a?prevValue=secret`, form)).toBe(`500 ${INTERNAL}`);
  expect(await outcomeOf(`${url}/v2/keys/a`, { method: "DELETE" })).toBe(`500 ${INTERNAL}`);
  expect(await outcomeOf(`${url}/health`)).toBe(`500 ${INTERNAL}`);
  expect(logged.map((line): unknown => JSON.parse(line))).toMatchObject([
    { level: "error", request: "PUT /v2/keys/a", stacktrace: BUG.stack, "node-version": process.version },
  ]);
});

test.each(FAILURES)("a v3 method that %s fails with Internal", async (_how, fail) => {
  const { api, node, logged } = openApi();
  node.propose = fail;
  expect(await refusalOf(ask(api, PUT, newPutRequest({ key: bytes("a") })))).toBe(`13 ${INTERNAL}`);
  expect(logged.join()).toContain(`"request":"${PUT.path}"`);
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
  expect(await outcomeOf(`${url}/v3/${path}`, { method: "POST", body })).toMatch(/^500 .*internal error/);
  const { socket, told } = await connectWebSocket(`ws://127.0.0.1:${port}/v3/${path}`);
  socket.send(body);
  expect(await told(1)).toEqual([expect.stringContaining(INTERNAL)]);
});

test("the gateway starts a method with one request once, however many values the body has", async () => {
  const { url, node } = await serveGateway();
  const snapshot = vi.spyOn(node, "snapshot");
  await outcomeOf(`${url}/v3/maintenance/snapshot`, { method: "POST", body: "{}{}{}" });
  expect(snapshot).toHaveBeenCalledOnce();
});

test.each(["a failed write", "a malformed message"])(
  "%s ends a watch stream and releases its watches",
  async (cause) => {
    const { api, node } = openApi();
    const cancel = vi.spyOn(node.watches, "cancel");
    const stream = openStream(api, "/etcdserverpb.Watch/Watch");
    stream.send(
      encodeWatchRequest(newWatchRequest({ createRequest: newWatchCreateRequest({ key: bytes("a") }) })),
    );
    if (cause === "a failed write") stream.writeEncoded = throws;
    else stream.send(Uint8Array.of(0xff));
    await ask(api, PUT, newPutRequest({ key: bytes("a") }));
    await turns();
    expect(stream.status).toMatchObject({ code: Code.internal });
    expect(cancel).toHaveBeenCalledOnce();
  },
);

test("an exception on the peer port answers 500", async () => {
  const url = await servePeers({ members: throws, promote: rejects });
  expect(await outcomeOf(`${url}/members`)).toBe(`500 ${INTERNAL}`);
  expect(await outcomeOf(`${url}/members/promote/1`, { method: "POST" })).toBe(`500 ${INTERNAL}`);
});

test("an exception in the v2 proxy answers 500", async () => {
  const { url, metrics } = await openProxy([]);
  metrics.registry.metrics = rejects;
  expect(await outcomeOf(`${url}/metrics`)).toBe(`500 ${INTERNAL}`);
});
