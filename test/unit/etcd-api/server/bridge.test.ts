/** HTTP/2 requests that are not gRPC, served by a listener as the discovery service does it. */
import { once } from "node:events";
import type { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Setting } from "#etcd-api/server/http2/http2.ts";
import { GrpcServer, type GrpcServerOptions } from "#etcd-api/server/server.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { ListenerOptions } from "#net/server/listener.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { openClient } from "#test/unit/discovery/http/http2-client.ts";
import { LIMITS, openListener } from "#test/unit/net/server/open-listener.ts";
import { data, headers, httpHeaders, rstStream, settings } from "./support/frames.ts";
import { getFrameErrorCode, RawClient } from "./support/raw-client.ts";

async function open(listening: Partial<ListenerOptions>, serving: Partial<GrpcServerOptions> = {}) {
  const server: GrpcServer = new GrpcServer({
    methods: new Map(),
    limits: { receiveBytesMax: 1000, concurrentStreamsMax: 100 },
    keepalive: { minTimeMs: 0, intervalMs: 0, timeoutMs: 0 },
    fallback: (socket, client) => listener.serveBridged(socket, client),
    logger: silentLogger,
    ...serving,
  });
  const listener = await openListener({ onHttp2: (socket) => server.serve(socket), ...listening });
  onTestFinished(() => server.close(0).catch(() => undefined));
  return { port: listener.port, url: `http://127.0.0.1:${listener.port}` };
}

const get = (id: number, path: string, ...more: string[]): Buffer =>
  headers(id, httpHeaders("GET", path, ...more), true);

test.each([
  ["with a declared length", { "content-length": "500000" }],
  ["in chunks", {}],
  ["after 100 Continue", { expect: "100-continue" }],
])("a large body crosses the bridge in both directions %s", async (_how, more) => {
  const { url } = await open({ onRequest: (incoming, outgoing) => incoming.pipe(outgoing) });
  const body = "5\r\n0\r\n\r\nab".repeat(50_000);
  const { status, text, resetCode } = await openClient(url).request("POST", "/", body, more);
  expect([status, resetCode, text === body]).toEqual([200, 0, true]);
});

test("a body in thousands of frames reaches the HTTP/1.1 parser in a few pieces", async () => {
  // Otherwise each turn on a busy machine would pass on a piece.
  stopClock();
  const pieces: number[] = [];
  const { port } = await open({
    onRequest(incoming, outgoing) {
      outgoing.flushHeaders();
      incoming.on("data", ({ length }: Buffer) => pieces.push(length)).on("end", () => outgoing.end());
    },
  });
  const client = await RawClient.connect(port);
  client.send(headers(1, httpHeaders("POST", "/")));
  await client.waitForFrame(({ type }) => type === "headers");
  client.send(...Array.from({ length: 5000 }, (_, at) => data(1, Buffer.from("a"), at === 4999)));
  await client.waitForFrame(({ streamId, isLast }) => streamId === 1 && isLast);
  expect(pieces.reduce((sum, bytes) => sum + bytes)).toBe(5000);
  expect(pieces.length).toBeLessThan(20);
});

test("a handler waits for a client that does not read, whose stream is cancelled when it has stalled", async () => {
  let written = 0;
  const { port } = await open({
    limits: { ...LIMITS, stalledMs: 100 },
    onRequest(_incoming, outgoing) {
      const write = (): void => {
        do written += 10_000;
        while (outgoing.write(Buffer.alloc(10_000)));
      };
      outgoing.on("drain", write);
      write();
    },
  });
  const client = await RawClient.connect(port);
  client.send(settings([Setting.initialWindowSize, 0]), get(1, "/"));
  expect(await client.waitForReset(1)).toBe("cancel");
  expect(written).toBeLessThan(400_000);
  await client.roundTrip();
});

test("a finished response that the client does not read is cancelled too", async () => {
  const { port } = await open({ limits: { ...LIMITS, stalledMs: 30 } });
  const client = await RawClient.connect(port);
  client.send(settings([Setting.initialWindowSize, 0]), get(1, "/"));
  expect(await client.waitForReset(1)).toBe("cancel");
});

test("requests count as connections, so the heaviest client's next one is refused until another ends", async () => {
  const served: unknown[] = [];
  const { port } = await open({
    limits: { ...LIMITS, connectionsMax: 3 },
    onRequest: ({ url }) => served.push(url),
  });
  const client = await RawClient.connect(port);
  client.send(get(1, "/1"), get(3, "/3"), get(5, "/5"));
  expect(await client.waitForReset(5)).toBe("refusedStream");
  client.send(rstStream(3));
  await client.roundTrip();
  client.send(get(7, "/7"));
  await expect.poll(() => served, { interval: 2 }).toEqual(["/1", "/3", "/7"]);
});

test("behind a proxy, a new network's request replaces one of the heaviest network", async () => {
  const served: unknown[] = [];
  const { port } = await open(
    { limits: { ...LIMITS, connectionsMax: 3 }, onRequest: ({ url }) => served.push(url) },
    { forwardedFor: (call) => call.metadataAll("x-forwarded-for")[0] },
  );
  const proxy = await RawClient.connect(port);
  proxy.send(get(1, "/1", "x-forwarded-for", "192.0.2.1"), get(3, "/3", "x-forwarded-for", "192.0.2.1"));
  await expect.poll(() => served, { interval: 2 }).toHaveLength(2);
  proxy.send(get(5, "/5", "x-forwarded-for", "203.0.113.1"));
  expect(await proxy.waitForReset(1)).toBe("cancel");
  await expect.poll(() => served, { interval: 2 }).toContain("/5");
});

test("an idle connection gets GOAWAY, but one with an open request does not", async () => {
  const { port } = await open(
    { onRequest: ({ url }, outgoing) => url === "/wait" || outgoing.end() },
    { idle: { beforeFirstMs: 60_000, betweenMs: 50 } },
  );
  const waiting = await RawClient.connect(port);
  waiting.send(get(1, "/wait"));
  await waiting.roundTrip();
  const idle = await RawClient.connect(port);
  idle.send(get(1, "/"));
  await idle.waitForFrame(({ streamId, isLast }) => streamId === 1 && isLast);
  await once(idle.socket, "close");
  expect(idle.listFrames("goAway").map(getFrameErrorCode)).toEqual(["noError"]);
  await waiting.roundTrip();
  expect(waiting.listFrames("goAway")).toEqual([]);
});

test("an unread body waits in its stream, and keeps no block of Node's buffer pool", async () => {
  const bridged = Promise.withResolvers<Socket>();
  const { url } = await open({}, { fallback: (socket) => bridged.resolve(socket) });
  const { send, session } = openClient(url);
  const { stream } = send("POST", "/", null, { "content-length": "100" });
  const socket = await bridged.promise;
  // Read the head, as a server does that then stops reading.
  socket.read();
  for (let sent = 0; sent < 20; sent++) {
    await new Promise((resolve) => stream.write("a", resolve));
    await new Promise((resolve) => session.settings({}, resolve));
  }
  expect(socket.readableLength).toBe(1);
  expect((socket.read(1) as Buffer).buffer.byteLength).toBe(1);
});
