import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import { EventSchema, KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import {
  SnapshotRequestSchema,
  type SnapshotResponse,
  SnapshotResponseSchema,
  type WatchRequest,
  WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { bidiStream, type ServerCall, type ServerStream, serverStream } from "#etcd-api/server/service.ts";
import { type ConnectOptions, connectWebSocket, type WebSocketClient } from "#test/support/web-socket.ts";
import { type ServedGateway, serveGateway } from "./support/serve.ts";

async function connect(
  { port }: Pick<ServedGateway, "port">,
  path: string,
  options: ConnectOptions = {},
): Promise<WebSocketClient> {
  const client = await connectWebSocket(`ws://127.0.0.1:${port}${path}`, options);
  onTestFinished(() => client.socket.terminate());
  return client;
}

const WATCH = JSON.stringify({ create_request: { key: "YQ==" } });

test("WebSocket messages form the request body, and each response line is sent as a message", async () => {
  const gateway = await serveGateway();
  const { socket, waitForMessages: received } = await connect(gateway, "/v3/watch");
  // A JSON value may continue in the next message, but not in the middle of a token, because messages are joined with a
  // newline.
  socket.send(WATCH.slice(0, 1));
  socket.send(Buffer.from(WATCH.slice(1) + WATCH));
  expect(await received(2)).toEqual([
    expect.stringMatching(/^\{"result":\{"header":\{[^}]*\},"created":true\}\}$/),
    expect.stringMatching(/^\{"result":\{"header":\{[^}]*\},"watch_id":"1","created":true\}\}$/),
  ]);
});

test.each([
  ["/v3/kv/range", /^\{"header":\{[^}]*\}\}$/],
  ["/v3/nothing", /^Not Found$/],
])("a WebSocket to %s closes after the single response", async (path, answer) => {
  const { socket, waitForMessages: received, closed } = await connect(await serveGateway(), path);
  socket.send('{"key":"YQ=="}');
  expect(await received(1)).toEqual([expect.stringMatching(answer)]);
  // Like etcd, the server sends no close frame.
  expect(await closed).toBe(1006);
});

test.each([
  ["the subprotocol", { protocols: ["Bearer", "abc.12"] }, "Bearer"],
  ["a cookie", { headers: { cookie: 'a=b; token="abc.12"' } }, ""],
])("a WebSocket client can send its auth token in %s", async (_where, options, protocol) => {
  const opened = Promise.withResolvers<ServerCall>();
  const method = bidiStream(
    (bytes) => decodeMessage(WatchRequestSchema, bytes),
    (message: WatchResponse) => encodeMessage(WatchResponseSchema, message),
    ({ call }) => opened.resolve(call),
  );
  const gateway = await serveGateway({}, new Map([["/etcdserverpb.Watch/Watch", method]]));
  const { socket } = await connect(gateway, "/v3/watch", options);
  expect(socket.protocol).toBe(protocol);
  expect((await opened.promise).metadata("authorization")).toBe("abc.12");
});

test("a WebSocket client that disconnects cancels its call", async () => {
  const opened = Promise.withResolvers<ServerStream<WatchRequest, WatchResponse>>();
  const method = bidiStream(
    (bytes) => decodeMessage(WatchRequestSchema, bytes),
    (message: WatchResponse) => encodeMessage(WatchResponseSchema, message),
    (stream: ServerStream<WatchRequest, WatchResponse>) => opened.resolve(stream),
  );
  const gateway = await serveGateway({}, new Map([["/etcdserverpb.Watch/Watch", method]]));
  const { socket, closed } = await connect(gateway, "/v3/watch");
  const { call } = await opened.promise;
  const canceled = new Promise((resolve) => call.onCancel(resolve));
  socket.close(1000);
  await canceled;
  expect(await closed).toBe(1000);
});

test("the WebSocket gateway closes with 1009 on an oversized message", async () => {
  const { socket, closed } = await connect(await serveGateway({ receiveBytesMax: 100 }), "/v3/watch");
  socket.send("x".repeat(401));
  expect(await closed).toBe(1009);
});

test("the WebSocket gateway applies back-pressure to a slow reader", async () => {
  const opened = Promise.withResolvers<ServerStream<never, SnapshotResponse>>();
  const method = serverStream(
    (bytes) => decodeMessage(SnapshotRequestSchema, bytes),
    (message: SnapshotResponse) => encodeMessage(SnapshotResponseSchema, message),
    (_request, stream: ServerStream<never, SnapshotResponse>) => opened.resolve(stream),
  );
  const gateway = await serveGateway({}, new Map([["/etcdserverpb.Maintenance/Snapshot", method]]));
  const { socket, closed } = await connect(gateway, "/v3/maintenance/snapshot");
  socket.send("{}");
  socket.pause();
  const stream = await opened.promise;
  const blob = new Uint8Array(256 * 1024);
  let written = 1;
  while (stream.write(create(SnapshotResponseSchema, { blob }))) written += 1;
  expect(written).toBeLessThan(200);
  let count = 0;
  socket.on("message", () => (count += 1));
  const drained = new Promise<void>((resolve) => stream.onDrain(resolve));
  socket.resume();
  await drained;
  stream.end();
  await closed;
  expect(count).toBe(written);
});

test("long requests and responses keep their order, and each response is one WebSocket message", async () => {
  const method = bidiStream(
    (bytes) => decodeMessage(WatchRequestSchema, bytes),
    (message: WatchResponse) => encodeMessage(WatchResponseSchema, message),
    (stream) =>
      stream.onMessage(({ requestUnion }) => {
        const createRequest = requestUnion.case === "createRequest" ? requestUnion.value : undefined;
        const events = [
          create(EventSchema, {
            kv: create(KeyValueSchema, { key: createRequest?.key ?? new Uint8Array(0) }),
          }),
        ];
        stream.write(create(WatchResponseSchema, { events }));
        if (createRequest?.key.length === 1) stream.end();
      }),
  );
  const gateway = await serveGateway({}, new Map([["/etcdserverpb.Watch/Watch", method]]));
  const { socket, waitForMessages: received } = await connect(gateway, "/v3/watch");
  const keys = ["a".repeat(600_000), "bbbb", "c".repeat(400_000), "YQ=="];
  const unknown = Array.from({ length: 9000 }, () => 0);
  socket.send(keys.map((key) => JSON.stringify({ create_request: { key }, unknown })).join(""));
  const lines = keys.map((key) => `{"result":{"events":[{"kv":{"key":"${key}"}}]}}`);
  expect((await received(4)).map((line, at) => line === lines[at])).toEqual([true, true, true, true]);
});

test("a range that is sent in parts is one JSON value, over HTTP and over a WebSocket", async () => {
  const gateway = await serveGateway();
  const post = (path: string, body: object): Promise<Response> =>
    fetch(`http://127.0.0.1:${gateway.port}/v3/kv/${path}`, { method: "POST", body: JSON.stringify(body) });
  const value = btoa("v".repeat(1_000_000));
  const keys = Array.from("abcdefghi", (key) => btoa(key));
  for (const key of keys) await (await post("put", { key, value })).text();
  const range = { key: "AA==", range_end: "AA==" };
  const { socket, waitForMessages: received } = await connect(gateway, "/v3/kv/range");
  socket.send(JSON.stringify(range));
  for (const text of [await (await post("range", range)).text(), ...(await received(1))])
    expect(JSON.parse(text.replaceAll(/"value":"[^"]{1333336}"/g, '"value":"v"'))).toMatchObject({
      header: { revision: "10" },
      kvs: keys.map((key) => ({ key, value: "v" })),
      count: "9",
    });
});
