/** The gRPC client against servers that misbehave in ways that etcd cannot be made to. */

import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from "node:http2";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { MethodOptions_IdempotencyLevel, StringValueSchema } from "@bufbuild/protobuf/wkt";
import { expect, onTestFinished, test, vi } from "vitest";
import { GrpcClient, type GrpcClientOptions } from "#etcd-api/client/grpc-client.ts";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { AuthenticateResponseSchema, KV } from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";

/** A unary method that is not repeatable. */
const ECHO = { ...KV.method.put, name: "Echo", input: StringValueSchema, output: StringValueSchema };
const BIDI = { ...ECHO, methodKind: "bidi_streaming" } as const;
const HEAD = { ":status": 200, "content-type": "application/grpc" };

/** @param turn The number of earlier calls to this server. */
type Handler = (stream: ServerHttp2Stream, turn: number, headers: IncomingHttpHeaders) => void;

/** Starts a server with this handler, and returns its endpoint. */
async function serve(handler: Handler, port = 0): Promise<string> {
  let turn = 0;
  const server = createServer().on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    stream.on("error", () => undefined);
    handler(stream, turn++, headers);
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function connect(endpoints: readonly string[], options?: Partial<GrpcClientOptions>): GrpcClient {
  const client = new GrpcClient({ endpoints, isSecure: false, ...options });
  onTestFinished(() => client.close());
  return client;
}

const connectToHandler = async (
  handler: Handler,
  options?: Partial<GrpcClientOptions>,
): Promise<GrpcClient> => connect([await serve(handler)], options);

const call = async (client: GrpcClient, timeoutMs = 30_000): Promise<string> =>
  (await client.call(ECHO, { value: "hi" }, { timeoutMs })).value;

function reply(stream: ServerHttp2Stream, body: Buffer, status = 0): void {
  stream.respond(HEAD, { waitForTrailers: true });
  stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": status }));
  stream.resume().end(body);
}

function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

const framed = (value: string): Buffer => frame(encodeMessage(StringValueSchema, { value }));
const framedToken = (token: string): Buffer => frame(encodeMessage(AuthenticateResponseSchema, { token }));

test("the gRPC client leaves a learner for another endpoint, even with a call that is not repeatable", async () => {
  const message = "etcdserver: rpc not supported for learner";
  const rejectAsLearner: Handler = (stream) =>
    stream.respond({ ...HEAD, "grpc-status": "9", "grpc-message": message }, { endStream: true });
  // Either endpoint may connect first, so whichever gets the first call acts as the learner.
  let learner: number | undefined;
  const member = (id: number): Promise<string> =>
    serve((stream, ...rest) => {
      learner ??= id;
      if (learner === id) rejectAsLearner(stream, ...rest);
      else reply(stream, framed("hello"));
    });
  const client = connect([await member(1), await member(2)]);
  expect([await call(client), await call(client)]).toEqual(["hello", "hello"]);
  await expect(call(connect([await serve(rejectAsLearner), await serve(rejectAsLearner)]))).rejects.toThrow(
    message,
  );
});

test("the gRPC client reassembles a response that arrives byte by byte", async () => {
  const client = await connectToHandler((stream) => {
    stream.respond(HEAD, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    for (const byte of framed("hello")) stream.write(Buffer.of(byte));
    stream.end();
  });
  expect(await call(client)).toBe("hello");
});

test.for<[string, (stream: ServerHttp2Stream) => void, string, number]>([
  [
    "a trailers-only error",
    (stream) =>
      stream.respond({ ...HEAD, "grpc-status": "5", "grpc-message": "n%C3%B6 %25" }, { endStream: true }),
    "nö %",
    5,
  ],
  [
    "a server without gRPC",
    (stream) => stream.respond({ ":status": 404 }, { endStream: true }),
    "unexpected HTTP status code received from server: 404",
    12,
  ],
  [
    "a call that is reset",
    (stream) => stream.close(2),
    "stream terminated by RST_STREAM with error code: 2",
    13,
  ],
  ["a truncated response", (stream) => reply(stream, framed("hello").subarray(0, 7)), "unexpected EOF", 13],
  [
    "two responses",
    (stream) => reply(stream, Buffer.alloc(10)),
    "the server sent an unexpected second response",
    13,
  ],
  ["a connection that breaks", (stream) => stream.session?.destroy(), "error reading from server: EOF", 14],
])("the gRPC client reports the status and message for %s", async ([, answer, message, code]) => {
  await expect(call(await connectToHandler(answer))).rejects.toMatchObject({ message, code });
});

test("a call without a response is reset at its deadline", async () => {
  stopClock("setTimeout", "clearTimeout");
  const arrived = Promise.withResolvers<ServerHttp2Stream>();
  const failure = call(await connectToHandler(arrived.resolve), 50).catch((error: unknown) => error);
  const stream = await arrived.promise;
  const resetCode = new Promise((resolve) => stream.once("aborted", () => resolve(stream.rstCode)));
  vi.advanceTimersByTime(50);
  expect(await failure).toMatchObject({ message: "context deadline exceeded", code: 4 });
  expect(await resetCode).toBe(8);
});

test("a rejected stream is retried even if the method is not repeatable", async () => {
  const client = await connectToHandler((stream, turn) => {
    if (turn === 0) stream.close(7);
    else reply(stream, framed("hello"));
  });
  expect(await call(client)).toBe("hello");
});

test("closing the gRPC client cancels its open and pending streams", async () => {
  const client = await connectToHandler((stream) => {
    stream.respond(HEAD);
    stream.on("data", (bytes: Buffer) => stream.write(bytes));
  });
  const open = await client.stream(BIDI);
  open.write({ value: "hello" });
  const answers = open[Symbol.asyncIterator]();
  expect(await answers.next()).toMatchObject({ done: false, value: { value: "hello" } });
  const next = answers.next();
  const late = client.stream(BIDI);
  client.close();
  await expect(next).rejects.toThrow("context canceled");
  await expect(late).rejects.toThrow("context canceled");
});

test("canceling a client stream rejects its pending read", async () => {
  const client = await connectToHandler((stream) => stream.respond(HEAD));
  const open = await client.stream(BIDI);
  const next = open[Symbol.asyncIterator]().next();
  open.cancel();
  await expect(next).rejects.toThrow("context canceled");
});

test("each bidirectional stream gets a new token", async () => {
  const tokens: unknown[] = [];
  const client = await connectToHandler(
    (stream, turn, headers) => {
      stream.respond(HEAD, { waitForTrailers: true });
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      if (headers[":path"] === getMethodPath(ECHO)) tokens.push(headers["token"]);
      else stream.end(framedToken(`t${turn}`));
    },
    { user: { name: "root", password: "secret" } },
  );
  await client.logIn({});
  for (let i = 0; i < 2; i++) {
    (await client.stream(BIDI)).write({ value: "hello" });
    await expect.poll(() => tokens.length).toBe(i + 1);
  }
  expect(tokens).toEqual(["t1", "t3"]);
});

test("only a repeatable call is retried after a lost connection", async () => {
  const client = await connectToHandler((stream, turn) =>
    turn < 2 ? stream.session?.destroy() : reply(stream, framed("ok")),
  );
  await expect(call(client)).rejects.toMatchObject({ code: 14 });
  const repeatable = { ...ECHO, idempotency: MethodOptions_IdempotencyLevel.IDEMPOTENT };
  expect((await client.call(repeatable, { value: "hi" }, {})).value).toBe("ok");
});

test("a call waits for an endpoint, unless its attempts are limited or its signal aborts", async () => {
  const port = await getFreePort();
  const endpoints = [`127.0.0.1:${port}`];
  const client = connect(endpoints);
  const waiting = call(client);
  await expect(call(connect(endpoints, { attemptsMax: 2 }))).rejects.toThrow("ECONNREFUSED");
  await expect(client.call(ECHO, { value: "hi" }, { signal: AbortSignal.timeout(1) })).rejects.toThrow(
    "context canceled",
  );
  await serve((stream) => reply(stream, framed("up")), port);
  expect(await waiting).toBe("up");
});

test("the gRPC client skips an unreachable endpoint and stays with one of the others", async () => {
  const servers = ["a", "b"].map((name) => serve((stream) => reply(stream, framed(name))));
  const client = connect([`127.0.0.1:${await getFreePort()}`, ...(await Promise.all(servers))]);
  expect(new Set([await call(client), await call(client), await call(client)]).size).toBe(1);
});

test("an open stream survives GOAWAY", async () => {
  const echo: Handler = (stream, turn) => {
    if (turn === 0) stream.session?.goaway();
    stream.respond(HEAD, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" })).pipe(stream);
  };
  const client = await connectToHandler(echo);
  const stream = await client.stream(BIDI);
  const responses = stream[Symbol.asyncIterator]();
  stream.write({ value: "before" });
  await responses.next();
  expect(await call(client)).toBe("hi");
  stream.write({ value: "after" });
  expect(await responses.next()).toMatchObject({ value: { value: "after" } });
  client.close();
  await expect(responses.next()).rejects.toThrow("context canceled");
});

test("an expired token is replaced once per call", async () => {
  const tokens: unknown[] = [];
  const expired = { ...HEAD, "grpc-status": 16, "grpc-message": "etcdserver: invalid auth token" };
  const handler: Handler = (stream, turn, headers) => {
    tokens.push(headers["token"]);
    if (headers[":path"] === getMethodPath(ECHO)) stream.respond(expired, { endStream: true });
    else reply(stream, framedToken(`t${turn}`));
  };
  const client = await connectToHandler(handler, { user: { name: "root", password: "secret" } });
  await client.logIn({});
  await expect(call(client)).rejects.toThrow("invalid auth token");
  expect(tokens).toEqual([undefined, "t0", undefined, "t2"]);
});

test("messages over the limits fail the call", async () => {
  const client = await connectToHandler((stream) => reply(stream, framed("hello")), {
    sendBytesMax: 4,
    receiveBytesMax: 6,
  });
  await expect(client.call(ECHO, { value: "hi!" }, {})).rejects.toThrow(
    "send message larger than max (5 vs. 4)",
  );
  await expect(call(client)).rejects.toThrow("received message larger than max (7 vs. 6)");
});

test("an unread stream holds up only itself, and its error follows its messages", async () => {
  const message = framed("x".repeat(65_536));
  let isSent = false;
  const client = await connectToHandler((stream, turn) => {
    if (turn > 0) return reply(stream, framed("ok"));
    stream.on("wantTrailers", () => {
      isSent = true;
    });
    return reply(stream, Buffer.alloc(100 * message.length, message), 14);
  });
  const stream = await client.stream(BIDI);
  // These round trips would be enough to transfer everything.
  for (let i = 0; i < 20; i++) expect(await call(client)).toBe("ok");
  expect(isSent).toBe(false);
  let count = 0;
  await expect(async () => {
    for await (const _response of stream) count++;
  }).rejects.toMatchObject({ code: 14 });
  expect(count).toBe(100);
});

test("an unanswered keepalive ping fails the calls of its connection", async () => {
  const emptySettings = Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0);
  const server = createTcpServer((socket) =>
    socket
      .on("error", () => undefined)
      .resume()
      .write(emptySettings),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => {
    vi.useRealTimers();
    server.close();
  });
  const keepalive = { intervalMs: 10_000, timeoutMs: 1 };
  const stream = await connect([`127.0.0.1:${(server.address() as AddressInfo).port}`], { keepalive }).stream(
    BIDI,
  );
  vi.advanceTimersByTime(keepalive.intervalMs);
  await expect(stream[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 14 });
});
