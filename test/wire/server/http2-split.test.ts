import { connect as connectHttp2 } from "node:http2";
import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { must } from "#lib/assert.ts";
import { Http2Splitter } from "#wire/server/http2-split.ts";
import { data, grpcHeaders, HELLO, headers, settings } from "../grpc/support/frames.ts";

const SETTINGS_ACK = Buffer.from([0, 0, 0, 4, 1, 0, 0, 0, 0]);
const PING = Buffer.from([0, 0, 8, 6, 0, 0, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8]);
const GET: readonly string[] = [":method", "GET", ":scheme", "http", ":path", "/", ":authority", "x"];
const CALL = headers(1, grpcHeaders("/test.Echo/Echo"));

interface Taken {
  readonly by: "grpc" | "http";
  /** The bytes that the chosen server reads. */
  readonly bytes: () => Buffer;
}

/** Opens a splitter whose two servers only record what they read. */
async function open(headersMs = 10_000): Promise<{
  readonly client: () => Promise<{ readonly socket: Socket; readonly received: () => Buffer }>;
  readonly taken: () => Promise<Taken>;
  readonly close: () => void;
}> {
  const takers: ((taken: Taken) => void)[] = [];
  const came: Taken[] = [];
  const take = (by: Taken["by"]) => (socket: Socket) => {
    const chunks: Buffer[] = [];
    socket.on("data", (chunk) => chunks.push(chunk)).resume();
    const taken = { by, bytes: () => Buffer.concat(chunks) };
    const taker = takers.shift();
    if (taker === undefined) came.push(taken);
    else taker(taken);
  };
  const split = new Http2Splitter({ grpc: take("grpc"), http: take("http"), headersMs });
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    split.serve(socket);
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("no port");
  return {
    async client() {
      const socket = connect(address.port, "127.0.0.1");
      const chunks: Buffer[] = [];
      socket.on("data", (chunk) => chunks.push(chunk));
      await new Promise((resolve) => {
        socket.once("connect", resolve);
      });
      return { socket, received: () => Buffer.concat(chunks) };
    },
    taken: async () => came.shift() ?? new Promise((resolve) => takers.push(resolve)),
    close: () => split.close(),
  };
}

test.each([
  ["grpc", CALL],
  ["http", headers(1, [...GET])],
  ["http", headers(1, [...GET, "content-type", "application/grpcx"])],
] as const)("an immediate HTTP/2 request goes to the %s server with all its bytes", async (by, request) => {
  const { client, taken } = await open();
  const { socket, received } = await client();
  const sent = Buffer.concat([HELLO, request]);
  socket.write(sent);
  const to = await taken();
  expect(to.by).toBe(by);
  await expect.poll(() => to.bytes()).toEqual(sent);
  expect(received()).toHaveLength(0);
});

test("a client that waits for SETTINGS gets empty ones, and its acknowledgement is not forwarded", async () => {
  const { client, taken } = await open();
  const { socket, received } = await client();
  socket.write(HELLO);
  await expect.poll(received).toEqual(settings());
  socket.write(Buffer.concat([SETTINGS_ACK, CALL, data(1, Buffer.from("x"))]));
  const to = await taken();
  expect(to.by).toBe("grpc");
  await expect.poll(() => to.bytes()).toEqual(Buffer.concat([HELLO, CALL, data(1, Buffer.from("x"))]));
});

test.each([
  ["gRPC", CALL],
  ["another request", headers(1, [...GET])],
])(
  "%s that crosses our SETTINGS goes to the gRPC server, which ignores the acknowledgement",
  async (_what, request) => {
    const { client, taken } = await open();
    const { socket, received } = await client();
    socket.write(HELLO);
    await expect.poll(received).toEqual(settings());
    socket.write(request);
    const to = await taken();
    expect(to.by).toBe("grpc");
    socket.write(SETTINGS_ACK);
    await expect.poll(() => to.bytes()).toEqual(Buffer.concat([HELLO, request, SETTINGS_ACK]));
  },
);

test("the HTTP/2 splitter routes a request whose headers arrive byte by byte", async () => {
  const { client, taken } = await open();
  const { socket, received } = await client();
  socket.setNoDelay(true);
  for (const byte of HELLO) socket.write(Buffer.of(byte));
  await expect.poll(received).toEqual(settings());
  for (const byte of Buffer.concat([SETTINGS_ACK, CALL])) socket.write(Buffer.of(byte));
  expect((await taken()).by).toBe("grpc");
});

test.each([
  ["a PING", PING],
  ["a frame that is too long", Buffer.from([0xff, 0xff, 0xff, 0, 0, 0, 0, 0, 0])],
  ["a header block that cannot be decoded", Buffer.from([0, 0, 1, 1, 5, 0, 0, 0, 1, 0xff])],
])("%s before any request routes the connection to the HTTP server", async (_what, bytes) => {
  const { client, taken } = await open();
  const { socket } = await client();
  const sent = Buffer.concat([HELLO, bytes]);
  socket.write(sent);
  const to = await taken();
  expect(to.by).toBe("http");
  await expect.poll(() => to.bytes()).toEqual(sent);
});

test("a client that sends no request gets GOAWAY after a timeout or when the server closes", async () => {
  const { client, close } = await open(50);
  const late = await client();
  late.socket.write(HELLO);
  await new Promise((resolve) => {
    late.socket.once("close", resolve);
  });
  expect(must(late.received().at(12), () => "no second frame")).toBe(7);
  const other = await open();
  const waiting = await other.client();
  waiting.socket.write(HELLO);
  await expect.poll(waiting.received).toEqual(settings());
  other.close();
  close();
  await new Promise((resolve) => {
    waiting.socket.once("close", resolve);
  });
  expect(waiting.received().at(12)).toBe(7);
});

test("Node's HTTP/2 client accepts the splitter's extra SETTINGS frame", async () => {
  const { createServer: createHttp2Server } = await import("node:http2");
  const http2 = createHttp2Server((_incoming, outgoing) => outgoing.end("hello"));
  const split = new Http2Splitter({
    grpc: (socket) => socket.destroy(),
    http: (socket) => http2.emit("connection", socket),
    headersMs: 10_000,
  });
  const server = createServer((socket) => split.serve(socket));
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("no port");
  const session = connectHttp2(`http://127.0.0.1:${address.port}`);
  onTestFinished(() => {
    session.destroy();
    server.close();
  });
  await new Promise((resolve) => {
    session.once("remoteSettings", resolve);
  });
  const stream = session.request({ ":path": "/" });
  stream.setEncoding("utf8");
  let text = "";
  for await (const part of stream) text += String(part);
  expect(text).toBe("hello");
});
