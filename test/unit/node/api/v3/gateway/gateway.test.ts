import { once } from "node:events";
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import { create } from "@bufbuild/protobuf";
import { expect, test, vi } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  RangeRequestSchema,
  type RangeResponse,
  RangeResponseSchema,
  SnapshotRequestSchema,
  type SnapshotResponse,
  SnapshotResponseSchema,
  type WatchRequest,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import {
  bidiStream,
  type ServerCall,
  type ServerStream,
  serverStream,
  unary,
} from "#etcd-api/server/service.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { Gateway } from "#node/api/v3/gateway/gateway.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openApi } from "../support/open.ts";
import { serveGateway } from "./support/serve.ts";

const RANGE = "/etcdserverpb.KV/Range";
const WATCH = "/etcdserverpb.Watch/Watch";
const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";

/** Fakes a Range method that responds only when the test tells it to. */
function holdRange(): {
  readonly methods: Map<string, ReturnType<typeof unary>>;
  readonly called: Promise<ServerCall>;
  readonly answer: (response: RangeResponse) => void;
} {
  const called = Promise.withResolvers<ServerCall>();
  const answered = Promise.withResolvers<RangeResponse>();
  const method = unary(
    (bytes) => decodeMessage(RangeRequestSchema, bytes),
    (message: RangeResponse) => encodeMessage(RangeResponseSchema, message),
    (_request, call) => {
      called.resolve(call);
      return answered.promise;
    },
  );
  return { methods: new Map([[RANGE, method]]), called: called.promise, answer: answered.resolve };
}

/** Fakes a Watch method, and hands its stream to the test. */
function holdWatch(): {
  readonly methods: Map<string, ReturnType<typeof bidiStream>>;
  readonly opened: Promise<ServerStream<WatchRequest, WatchResponse>>;
} {
  const opened = Promise.withResolvers<ServerStream<WatchRequest, WatchResponse>>();
  const method = bidiStream(
    (bytes) => decodeMessage(WatchRequestSchema, bytes),
    (message: WatchResponse) => encodeMessage(WatchResponseSchema, message),
    (stream: ServerStream<WatchRequest, WatchResponse>) => opened.resolve(stream),
  );
  return { methods: new Map([[WATCH, method]]), opened: opened.promise };
}

const post = (port: number, path: string, headers: Record<string, string> = {}): ClientRequest =>
  request({ port, path, method: "POST", headers, agent: false });

const waitForResponse = async (outgoing: ClientRequest): Promise<IncomingMessage> => {
  const [incoming] = (await once(outgoing, "response")) as [IncomingMessage];
  return incoming;
};

async function readText(incoming: IncomingMessage): Promise<string> {
  let text = "";
  for await (const chunk of incoming) text += String(chunk);
  return text;
}

/** Waits for the next message of a stream. */
const nextMessage = (stream: ServerStream<WatchRequest, WatchResponse>): Promise<WatchRequest> =>
  new Promise((resolve) => {
    stream.onMessage(resolve);
  });

test("the gateway cancels a call when its client disconnects", async () => {
  const { methods, called } = holdRange();
  const { port, counted } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/kv/range");
  outgoing.on("error", () => undefined);
  outgoing.end("{}");
  const call = await called;
  const reason = new Promise<RpcError>((resolve) => call.onCancel(resolve));
  outgoing.destroy();
  expect(await reason).toMatchObject({ code: Code.canceled });
  expect([call.isCanceled, call.signal.aborted]).toEqual([true, true]);
  expect(counted.get(RANGE)).toEqual({ started: 1, received: 1, sent: 0, handled: [Code.canceled] });
});

test("the gateway answers 504 when a call's Grpc-Timeout expires", async () => {
  stopClock("setTimeout", "clearTimeout");
  const { methods, called, answer } = holdRange();
  const { url, counted } = await serveGateway({}, methods);
  const outgoing = fetch(`${url}/v3/kv/range`, {
    method: "POST",
    body: "{}",
    headers: { "Grpc-Timeout": "20m" },
  });
  const call = await called;
  vi.advanceTimersByTime(20);
  const answered = await outgoing;
  expect([answered.status, await answered.text()]).toEqual([
    504,
    '{"error":"context deadline exceeded","code":4,"message":"context deadline exceeded"}',
  ]);
  expect(call.isCanceled).toBe(true);
  // This response comes after the deadline, and must be ignored.
  answer(create(RangeResponseSchema));
  expect(counted.get(RANGE)?.handled).toEqual([Code.deadlineExceeded]);
});

test("the gateway does not expire a deadline that exceeds the timer range", async () => {
  const { methods, called, answer } = holdRange();
  const { url } = await serveGateway({}, methods);
  const headers = { "Grpc-Timeout": "1000H" };
  const outgoing = fetch(`${url}/v3/kv/range`, { method: "POST", body: "{}", headers });
  const call = await called;
  // A timer whose delay overflows fires after 1 ms, so it would fire before this one.
  await new Promise((resolve) => setTimeout(resolve, 2));
  expect(call.isCanceled).toBe(false);
  answer(create(RangeResponseSchema));
  expect((await outgoing).status).toBe(200);
});

test("the gateway passes the client's headers to the handler as metadata", async () => {
  const { methods, called, answer } = holdRange();
  const { url } = await serveGateway({}, methods);
  const outgoing = fetch(`${url}/v3/kv/range`, {
    method: "POST",
    headers: {
      Authorization: "t",
      "Grpc-Metadata-Client-Api-Version": "3.5",
      Hasleader: "true",
    },
  });
  const call = await called;
  expect([call.metadata("authorization"), call.metadata("client-api-version")]).toEqual(["t", "3.5"]);
  expect(call.metadata("hasleader")).toBeUndefined();
  expect(call.commonName).toBeUndefined();
  answer(create(RangeResponseSchema, { count: 1n }));
  await outgoing;
});

test.each([
  ["POST", "/v3/nope", 404, "Not Found"],
  ["POST", "/v3/", 404, "Not Found"],
  ["POST", "/v3/kv/range/", 404, "Not Found"],
  ["POST", "/v3/kv/range:x", 404, "Not Found"],
  ["GET", "/v3/nope", 404, "Not Found"],
  ["GET", "/v3/kv/range", 405, "Method Not Allowed"],
  ["PUT", "/v3/kv/range", 405, "Method Not Allowed"],
])("the gateway rejects %s %s in plain text with status %i", async (method, path, status, text) => {
  const { url } = await serveGateway();
  const answer = await fetch(`${url}${path}`, { method });
  expect([answer.status, answer.headers.get("content-type"), await answer.text()]).toEqual([
    status,
    "text/plain; charset=utf-8",
    `${text}\n`,
  ]);
});

test("the gateway applies gRPC's message size limit, and also bounds the JSON body", async () => {
  const { url, node } = await serveGateway({ receiveBytesMax: 1000 });
  const put = async (value: string): Promise<[number, string]> => {
    const answer = await fetch(`${url}/v3/kv/put`, {
      method: "POST",
      body: JSON.stringify({ key: "YQ==", value }),
    });
    return [answer.status, await answer.text()];
  };
  expect((await put("A".repeat(1200)))[0]).toBe(200);
  const [status, refusal] = await put("A".repeat(1600));
  expect([status, JSON.parse(refusal)]).toMatchObject([
    429,
    { code: 8, message: "grpc: received message larger than max (1206 vs. 1000)" },
  ]);
  expect((await put("A".repeat(8000)))[1]).toContain("larger than max (8025 vs. 1000)");
  expect(node.machine.kv.revision).toBe(2);
});

test("with auth enabled, the gateway rejects a client certificate that has a common name", () => {
  const { api } = openApi();
  let isAuthEnabled = true;
  const gateway = new Gateway({
    logger: silentLogger,
    methods: api.methods,
    metrics: api.getMethodMetrics,
    serverVersion: () => "3.5.16",
    receiveBytesMax: 1,
    clientCertAuth: true,
    isAuthEnabled: () => isAuthEnabled,
  });
  expect(gateway.checkCertificateNames(["root"])).toMatchObject({
    status: 400,
    body: "CommonName of client sending a request against gateway will be ignored and not used as expected\n",
  });
  expect([gateway.checkCertificateNames([]), gateway.checkCertificateNames([""])]).toEqual([
    undefined,
    undefined,
  ]);
  isAuthEnabled = false;
  expect(gateway.checkCertificateNames(["root"])).toBeUndefined();
});

test("a gateway client's open stream does not hold up other calls", async () => {
  const { methods, opened } = holdWatch();
  const { port, url } = await serveGateway({}, methods);
  post(port, "/v3/watch").end("{}");
  const watch = await opened;
  const response = await fetch(`${url}/v3/kv/range`, { method: "POST", body: '{"key":"YQ=="}' });
  expect(response.status).toBe(200);
  watch.end();
});

test("the gateway reads stream messages across chunk boundaries and answers each at once", async () => {
  const { methods, opened } = holdWatch();
  const { port } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/watch");
  for (const piece of [
    '{"create_request":',
    '{"key":"YQ==',
    '"}}  {"cancel_',
    'request":{"watch_id":5}} {"pro',
  ])
    await new Promise((resolve) => outgoing.write(piece, resolve));
  const stream = await opened;
  const got: WatchRequest[] = [];
  const two = new Promise<void>((resolve) => {
    stream.onMessage((given) => {
      got.push(given);
      stream.write(create(WatchResponseSchema, { watchId: BigInt(got.length) }));
      if (got.length === 2) resolve();
    });
  });
  const incoming = await waitForResponse(outgoing);
  await two;
  expect(got.map(({ requestUnion }) => requestUnion)).toMatchObject([
    { case: "createRequest", value: { key: { length: 1 } } },
    { case: "cancelRequest", value: { watchId: 5n } },
  ]);
  const ended = new Promise<void>((resolve) => stream.onEnd(resolve));
  outgoing.end('gress_request":{}}');
  await ended;
  expect(got).toHaveLength(3);
  stream.end();
  expect(await readText(incoming)).toBe([1, 2, 3].map((id) => `{"result":{"watch_id":"${id}"}}\n`).join(""));
});

test("the gateway delivers no more messages while a stream is paused", async () => {
  const { methods, opened } = holdWatch();
  const { port } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/watch");
  outgoing.end('{"progress_request":{}}'.repeat(3));
  const stream = await opened;
  let count = 0;
  const first = new Promise<void>((resolve) => {
    stream.onMessage(() => {
      count += 1;
      stream.pause();
      resolve();
    });
  });
  let isEnded = false;
  const ended = new Promise<void>((resolve) => {
    stream.onEnd(() => {
      isEnded = true;
      resolve();
    });
  });
  await first;
  expect([count, isEnded]).toEqual([1, false]);
  // A resumed stream may wait for its client's turn.
  for (const expected of [2, 3]) {
    stream.resume();
    await expect.poll(() => count, { interval: 1 }).toBe(expected);
  }
  stream.resume();
  await ended;
  stream.end();
  expect((await waitForResponse(outgoing)).statusCode).toBe(200);
});

const NO_LEADER =
  '{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader","http_status":"Service Unavailable"}}';

test("the gateway rejects a malformed first stream message, and treats a later one as end of input", async () => {
  const { methods, opened } = holdWatch();
  const { port } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/watch");
  outgoing.write('{"create_request":5}');
  (await opened).onMessage(() => undefined);
  const incoming = await waitForResponse(outgoing);
  expect([incoming.statusCode, incoming.headers["content-type"]]).toEqual([400, "application/json"]);
  expect(await readText(incoming)).toBe(
    '{"error":{"grpc_code":3,"http_code":400,"message":"invalid JSON: cannot decode message etcdserverpb.WatchCreateRequest from JSON: 5","http_status":"Bad Request"}}',
  );
  outgoing.destroy();

  const later = holdWatch();
  const { port: other } = await serveGateway({}, later.methods);
  const second = post(other, "/v3/watch");
  second.end('{"progress_request":{}}{"x"');
  const stream = await later.opened;
  const got = nextMessage(stream);
  await new Promise<void>((resolve) => stream.onEnd(resolve));
  expect((await got).requestUnion.case).toBe("progressRequest");
  stream.fail(new RpcError(Code.unavailable, "etcdserver: no leader"));
  const answer = await waitForResponse(second);
  expect([answer.statusCode, await readText(answer)]).toEqual([503, NO_LEADER]);
});

test("the gateway sends a stream's error as the last line once the response has begun", async () => {
  const { methods, opened } = holdWatch();
  const { port, counted } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/watch");
  outgoing.end("{}");
  const stream = await opened;
  stream.write(create(WatchResponseSchema, { created: true }));
  stream.fail(new RpcError(Code.unavailable, "etcdserver: no leader"));
  const incoming = await waitForResponse(outgoing);
  expect(incoming.statusCode).toBe(200);
  expect(await readText(incoming)).toBe(`{"result":{"created":true}}\n${NO_LEADER}`);
  expect(counted.get(WATCH)).toMatchObject({ started: 1, sent: 1, handled: [Code.unavailable] });
});

test("the gateway cancels a stream when its client disconnects", async () => {
  const { methods, opened } = holdWatch();
  const { port } = await serveGateway({}, methods);
  const outgoing = post(port, "/v3/watch");
  outgoing.on("error", () => undefined);
  outgoing.write("{}");
  const stream = await opened;
  const lost = new Promise<RpcError>((resolve) => stream.call.onCancel(resolve));
  outgoing.destroy();
  expect(await lost).toMatchObject({ code: Code.canceled });
  expect(stream.write(create(WatchResponseSchema))).toBe(true);
});

test("the gateway applies back-pressure to a slow reader", async () => {
  const opened = Promise.withResolvers<ServerStream<never, SnapshotResponse>>();
  const method = serverStream(
    (bytes) => decodeMessage(SnapshotRequestSchema, bytes),
    (message: SnapshotResponse) => encodeMessage(SnapshotResponseSchema, message),
    (_request, stream: ServerStream<never, SnapshotResponse>) => opened.resolve(stream),
  );
  const { port } = await serveGateway({}, new Map([[SNAPSHOT, method]]));
  const outgoing = post(port, "/v3/maintenance/snapshot");
  outgoing.end("{}");
  const stream = await opened.promise;
  const blob = new Uint8Array(256 * 1024);
  let written = 0;
  while (stream.write(create(SnapshotResponseSchema, { blob }))) written += 1;
  expect(written).toBeLessThan(200);
  const drained = new Promise<void>((resolve) => stream.onDrain(resolve));
  const incoming = await waitForResponse(outgoing);
  incoming.resume();
  await drained;
  stream.end();
  await once(incoming, "end");
});
