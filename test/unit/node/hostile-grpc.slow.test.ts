/** Hostile clients can cause only bounded memory use and work, and other clients are served meanwhile. */
import { EventEmitter, once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { Bridge } from "#etcd-api/server/bridge.ts";
import { FrameFlag, FrameType, Http2ErrorCode, Setting } from "#etcd-api/server/http2/http2.ts";
import { bidiStream, type Methods, type ServerCall, serverStream, unary } from "#etcd-api/server/service.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createEchoMethods, ECHO } from "#test/unit/etcd-api/server/support/echo.ts";
import {
  block,
  call,
  data,
  frame,
  grpcHeaders,
  HELLO,
  headers,
  httpHeaders,
  message,
  rstStream,
  settings,
  windowUpdate,
} from "#test/unit/etcd-api/server/support/frames.ts";
import { RawClient } from "#test/unit/etcd-api/server/support/raw-client.ts";
import { RECEIVE_BYTES_MAX, type Serving, serve } from "#test/unit/etcd-api/server/support/serving.ts";

const EMPTY = Buffer.alloc(0);
const MEBIBYTE = 1024 * 1024;
const same = (bytes: Uint8Array): Uint8Array => bytes;
const odd = (at: number): number => at * 2 + 1;

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

/** Returns the size of all live buffers. V8 frees dead ones some time after collecting them. */
async function measureBufferBytes(): Promise<number> {
  for (let last = Number.POSITIVE_INFINITY; ;) {
    collectGarbage();
    await pause(50);
    const { arrayBuffers } = process.memoryUsage();
    if (arrayBuffers >= last) return last;
    last = arrayBuffers;
  }
}

/** Checks that another client is served normally. */
async function expectServed({ port }: Serving): Promise<void> {
  const client = await RawClient.connect(port);
  client.send(call(1, "Echo"));
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
}

/** Starts a server that records the calls that have begun. */
async function serveAndCount(streamsMax = 2 ** 32 - 1): Promise<Serving & { readonly begun: ServerCall[] }> {
  const begun: ServerCall[] = [];
  const limits = { receiveBytesMax: RECEIVE_BYTES_MAX, concurrentStreamsMax: streamsMax };
  return { ...(await serve({ limits, methods: createEchoMethods((each) => begun.push(each)) })), begun };
}

test("rapid reset (CVE-2023-44487): a reset frees no stream slot while its handler runs", async () => {
  const serving = await serveAndCount(10);
  const client = await RawClient.connect(serving.port);
  for (let at = 0; at < 200; at++) client.send(call(odd(at), "Ignore"), rstStream(odd(at)));
  await client.roundTrip();
  expect(serving.begun).toHaveLength(10);
  expect(client.listFrames("rstStream")).toHaveLength(190);
  await expectServed(serving);
});

test("rapid reset: a client that keeps resetting streams gets GOAWAY", async () => {
  stopClock();
  const serving = await serveAndCount();
  const client = await RawClient.connect(serving.port);
  const pair = (at: number): Buffer => Buffer.concat([call(odd(at), "Never"), rstStream(odd(at))]);
  client.send(...Array.from({ length: 12_000 }, (_, at) => pair(at)));
  expect(await client.waitForGoAway()).toEqual(["enhanceYourCalm", "too many streams were reset"]);
  expect(serving.begun.length).toBeLessThan(11_500);
  await expectServed(serving);
});

test("MadeYouReset (CVE-2025-8671): resets that the client provokes also count", async () => {
  stopClock();
  const serving = await serveAndCount();
  const client = await RawClient.connect(serving.port);
  const pair = (at: number): Buffer => Buffer.concat([call(odd(at), "Never"), windowUpdate(odd(at), 0)]);
  client.send(...Array.from({ length: 12_000 }, (_, at) => pair(at)));
  expect(await client.waitForGoAway()).toEqual(["enhanceYourCalm", "too many streams were reset"]);
  expect(serving.begun.filter(({ isCanceled }) => !isCanceled).length).toBe(0);
  await expectServed(serving);
});

test("streams beyond the concurrency limit get REFUSED_STREAM until a slot is free", async () => {
  const serving = await serveAndCount(5);
  const client = await RawClient.connect(serving.port);
  client.send(...Array.from({ length: 8 }, (_, at) => call(odd(at), "Never")));
  expect(await client.waitForReset(odd(7))).toBe("refusedStream");
  expect(serving.begun).toHaveLength(5);
  const [announced] = client.listFrames("settings");
  expect(announced?.payload.toString("hex")).toContain("000300000005");
  client.send(rstStream(1));
  await client.roundTrip();
  client.send(call(odd(8), "Never"));
  await client.roundTrip();
  expect(serving.begun).toHaveLength(6);
});

test("concurrent streams are capped at 65,536 even without a configured limit", async () => {
  const serving = await serveAndCount();
  const client = await RawClient.connect(serving.port);
  await client.roundTrip();
  expect(client.listFrames("settings")[0]?.payload.toString("hex")).toContain("000300010000");
  // These requests send no body and never end.
  const list = block(grpcHeaders("Stuck"));
  const streams = Array.from({ length: 65_600 }, (_, at) =>
    frame(FrameType.headers, FrameFlag.endHeaders, odd(at), list),
  );
  client.send(...streams);
  expect(await client.waitForReset(odd(65_536))).toBe("refusedStream");
  expect(serving.begun).toHaveLength(65_536);
  client.socket.destroy();
  await expect
    .poll(() => serving.begun.filter(({ isCanceled }) => !isCanceled).length, {
      message: "calls are still running",
    })
    .toBe(0);
});

test("a CONTINUATION flood (CVE-2024-27316) gets GOAWAY", async () => {
  const serving = await serve();
  const client = await RawClient.connect(serving.port);
  const more = Array.from({ length: 100 }, () => frame(FrameType.continuation, 0, 1, "82"));
  client.send(frame(FrameType.headers, 0, 1, "82"), ...more);
  expect(await client.waitForGoAway()).toEqual(["enhanceYourCalm", "a header block is too long"]);
  const other = await RawClient.connect(serving.port);
  const large = Array.from({ length: 10 }, () => frame(FrameType.continuation, 0, 1, Buffer.alloc(16_384)));
  other.send(frame(FrameType.headers, 0, 1, Buffer.alloc(16_384)), ...large);
  expect(await other.waitForGoAway()).toEqual(["enhanceYourCalm", "a header block is too long"]);
  await expectServed(serving);
});

test("an HPACK bomb gets 431, and the connection stays usable", async () => {
  const serving = await serve();
  const client = await RawClient.connect(serving.port);
  const value = Buffer.alloc(3000, "x");
  const start = Buffer.concat([
    block(grpcHeaders("Echo")),
    Buffer.from("400161 7fb916".replaceAll(" ", ""), "hex"),
    value,
  ]);
  const bomb = Buffer.concat([start, Buffer.alloc(12_000, 0xbe)]);
  client.send(frame(FrameType.headers, FrameFlag.endHeaders | FrameFlag.endStream, 1, bomb));
  expect(await client.waitForTrailers(1)).toEqual({ ":status": "431" });
  // The bomb's entries are still in the table.
  const next = Buffer.concat([block(grpcHeaders("Echo")), Buffer.from("be", "hex")]);
  client.send(frame(FrameType.headers, FrameFlag.endHeaders, 3, next), data(3, message(EMPTY)));
  expect(await client.waitForTrailers(3)).toMatchObject({ "grpc-status": "0" });
});

test.each([
  ["SETTINGS", () => settings([Setting.initialWindowSize, 1])],
  ["SETTINGS acknowledgements", () => frame(FrameType.settings, FrameFlag.ack)],
  ["PRIORITY", () => frame(FrameType.priority, 0, 1, "0000000000")],
  ["frames of an unknown type", () => frame(200)],
  ["GOAWAY", () => frame(FrameType.goAway, 0, 0, "0000000000000000")],
  ["unsolicited PING acknowledgements", () => frame(FrameType.ping, FrameFlag.ack, 0, "0102030405060708")],
  ["resets of a closed stream", () => rstStream(1)],
  ["empty DATA", () => data(3, EMPTY, false)],
])("a flood of %s is stopped", async (_what, flood) => {
  stopClock();
  const serving = await serve();
  const client = await RawClient.connect(serving.port);
  client.send(call(1, "Echo"), headers(3, grpcHeaders("Stuck")));
  await client.waitForTrailers(1);
  const frames = Buffer.concat(Array.from({ length: 12_000 }, flood));
  client.send(frames);
  expect(await client.waitForGoAway()).toEqual(["enhanceYourCalm", "too many frames without a request"]);
  await expectServed(serving);
});

test("empty DATA frames that each end a call do not count as a flood", async () => {
  const client = await RawClient.connect((await serve()).port);
  const list = block(grpcHeaders("Echo"));
  const makeRequest = (id: number): Buffer =>
    Buffer.concat([
      frame(FrameType.headers, FrameFlag.endHeaders, id, list),
      data(id, message(EMPTY), false),
      data(id, EMPTY),
    ]);
  client.send(...Array.from({ length: 12_000 }, (_, at) => makeRequest(odd(at))));
  expect(await client.waitForTrailers(odd(11_999))).toMatchObject({ "grpc-status": "0" });
});

test("a flood of pings is stopped as grpc-go stops it", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(...Array.from({ length: 10 }, () => frame(FrameType.ping, 0, 0, "0000000000000001")));
  expect(await client.waitForGoAway()).toEqual(["enhanceYourCalm", "too_many_pings"]);
  expect(client.listFrames("ping")).toHaveLength(3);
});

/** Starts a server whose responses are a mebibyte each. */
async function serveLargeResponses(): Promise<Serving & { readonly begun: () => number }> {
  let begun = 0;
  const large = new Uint8Array(MEBIBYTE);
  const methods: Methods = new Map([
    [
      `${ECHO}/Large`,
      unary(same, same, () => {
        begun++;
        return large;
      }),
    ],
    [`${ECHO}/Echo`, unary(same, same, (bytes) => bytes)],
  ]);
  const budget = new MemoryBudget({ softBytes: 96 * MEBIBYTE, hardBytes: 96 * MEBIBYTE }, silentLogger);
  return { ...(await serve({ methods }, budget)), begun: () => begun };
}

test("few responses are built for a client whose window stays closed", async () => {
  const serving = await serveLargeResponses();
  const client = await RawClient.connect(serving.port);
  client.send(settings([Setting.initialWindowSize, 0]));
  for (let at = 0; at < 200; at++) client.send(call(odd(at), "Large"));
  await client.roundTrip();
  expect(serving.begun()).toBeLessThanOrEqual(17);
  await expectServed(serving);
  // A client that starts reading again is served.
  client.send(settings([Setting.initialWindowSize, 2 * MEBIBYTE]), windowUpdate(0, 2 ** 31 - 1 - 65_535));
  expect(await client.waitForTrailers(odd(199))).toMatchObject({ "grpc-status": "0" });
  expect(serving.begun()).toBe(200);
});

test("queued calls that are reset before they start release their messages", async () => {
  const serving = await serveLargeResponses();
  const client = await RawClient.connect(serving.port);
  client.send(settings([Setting.initialWindowSize, 0]));
  for (let at = 0; at < 20; at++) client.send(call(odd(at), "Large"));
  await client.roundTrip();
  const begun = serving.begun();
  const before = await measureBufferBytes();
  const body = message(Buffer.alloc(4 * 16_000 - 5));
  const pieces = [0, 1, 2, 3].map((at) => body.subarray(at * 16_000, (at + 1) * 16_000));
  for (let at = 20; at < 3020; at++) {
    const id = odd(at);
    const frames = pieces.map((piece, n) => data(id, piece, n === 3));
    client.send(headers(id, grpcHeaders("Large")), ...frames, rstStream(id));
    if (at % 50 === 0) await client.roundTrip();
  }
  await client.roundTrip();
  expect(serving.begun()).toBe(begun);
  // The responses total 180 MB.
  expect((await measureBufferBytes()) - before).toBeLessThan(50 * MEBIBYTE);
});

test("few responses are built for a client that does not read its socket", async () => {
  const serving = await serveLargeResponses();
  const client = await RawClient.connect(serving.port);
  const wide = settings([Setting.initialWindowSize, 2 ** 31 - 1]);
  client.send(wide, windowUpdate(0, 2 ** 31 - 1 - 65_535));
  await client.roundTrip();
  client.socket.pause();
  for (let at = 0; at < 300; at++) client.send(call(odd(at), "Large"));
  await expectServed(serving);
  await expectServed(serving);
  // This allows for the kernel's buffers plus the bound.
  expect(serving.begun()).toBeLessThan(60);
  client.socket.resume();
  expect(await client.waitForTrailers(odd(299))).toMatchObject({ "grpc-status": "0" });
});

test("a handler that keeps writing to a client that does not read is canceled", async () => {
  const begun: ServerCall[] = [];
  let written = 0;
  const piece = new Uint8Array(MEBIBYTE);
  const methods: Methods = new Map([
    [
      `${ECHO}/Pour`,
      serverStream(same, same, (_message, stream) => {
        begun.push(stream.call);
        while (!stream.call.isCanceled && written < 1000) {
          written++;
          stream.write(piece);
        }
      }),
    ],
  ]);
  const client = await RawClient.connect((await serve({ methods })).port);
  client.send(settings([Setting.initialWindowSize, 0]), call(1, "Pour"));
  expect(await client.waitForReset(1)).toBe("enhanceYourCalm");
  expect(written).toBeLessThanOrEqual(66);
  expect(begun[0]?.isCanceled).toBe(true);
});

test("unread messages do not reopen the stream's window", async () => {
  const serving = await serveAndCount();
  const client = await RawClient.connect(serving.port);
  client.send(headers(1, grpcHeaders("Stuck")));
  client.send(...Array.from({ length: 6 }, () => data(1, message(Buffer.alloc(10_000)), false)));
  await client.roundTrip();
  expect(client.listFrames("windowUpdate", 1)).toEqual([]);
});

test("incomplete request bodies on one connection are limited to 72 MiB in total", async () => {
  const serving = await serveAndCount();
  const client = await RawClient.connect(serving.port);
  const list = block(grpcHeaders("Stuck"));
  const part = Buffer.concat([message(Buffer.alloc(16_000)), Buffer.alloc(0)]);
  let rejected: number | undefined;
  // Four frames nearly fill a stream's window.
  for (let at = 0; at < 1200 && rejected === undefined; at++) {
    const body = Array.from({ length: 4 }, () => data(odd(at), part, false));
    client.send(frame(FrameType.headers, FrameFlag.endHeaders, odd(at), list), ...body);
    if (client.socket.writableNeedDrain) await once(client.socket, "drain");
    rejected = client.listFrames("rstStream")[0]?.streamId;
  }
  const first = await client.waitForFrame(({ type }) => type === "rstStream");
  expect(first.payload.readUInt32BE()).toBe(Http2ErrorCode.refusedStream);
  expect(first.streamId).toBe(odd(Math.floor((72 * MEBIBYTE) / (4 * 16_000))));
  await expectServed(serving);
});

test("a message sent in one-byte DATA frames is reassembled", async () => {
  const serving = await serve();
  const client = await RawClient.connect(serving.port);
  const whole = message(Buffer.alloc(20_000, 5));
  const bytes = Array.from(whole, (_, at) => data(1, whole.subarray(at, at + 1), at === whole.length - 1));
  client.send(headers(1, grpcHeaders("Echo")), ...bytes);
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
  const answer = Buffer.concat(client.listFrames("data", 1).map(({ payload }) => payload));
  expect(answer.equals(whole)).toBe(true);
});

test("a message with an oversized length prefix is rejected before its body arrives", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(headers(1, grpcHeaders("Echo")), data(1, Buffer.from("00ffffffff", "hex"), false));
  expect(await client.waitForTrailers(1)).toMatchObject({
    "grpc-status": "8",
    "grpc-message": `grpc: received message larger than max (4294967295 vs. ${RECEIVE_BYTES_MAX})`,
  });
  expect(client.listFrames("windowUpdate", 1)).toEqual([]);
});

test("a decompression bomb is rejected at the message size limit", async () => {
  const client = await RawClient.connect((await serve()).port);
  const bomb = gzipSync(Buffer.alloc(50 * MEBIBYTE));
  client.send(headers(1, grpcHeaders("Echo", "grpc-encoding", "gzip")));
  const body = message(bomb, 1);
  for (let at = 0; at < body.length; at += 16_000) {
    client.send(data(1, body.subarray(at, at + 16_000), at + 16_000 >= body.length));
  }
  expect(await client.waitForTrailers(1)).toMatchObject({
    "grpc-status": "8",
    "grpc-message": expect.stringContaining("after decompression larger than max") as string,
  });
});

test("silent and stalled connections do not block other clients", async () => {
  const serving = await serve();
  await RawClient.connect(serving.port, EMPTY);
  await RawClient.connect(serving.port, HELLO.subarray(0, 30));
  const half = await RawClient.connect(serving.port);
  half.send(headers(1, grpcHeaders("Echo")), data(1, message(Buffer.alloc(10)).subarray(0, 7), false));
  await expectServed(serving);
  // Half-closing the connection cancels the call.
  half.socket.end();
  await once(half.socket, "close");
  expect(half.listFrames("headers")).toEqual([]);
});

test("concurrent requests that are not gRPC are limited", async () => {
  const client = await RawClient.connect((await serve({ fallback: () => {} })).port);
  const list = block([
    ":method",
    "GET",
    ":scheme",
    "http",
    ":path",
    "/v2/keys?wait=true",
    ":authority",
    "test",
  ]);
  const makeRequest = (at: number): Buffer =>
    frame(FrameType.headers, FrameFlag.endHeaders | FrameFlag.endStream, odd(at), list);
  client.send(...Array.from({ length: 1000 }, (_, at) => makeRequest(at)));
  await client.roundTrip();
  expect(client.listFrames("headers")).toEqual([]);
  client.send(makeRequest(1000));
  expect(await client.waitForTrailers(odd(1000))).toEqual({ ":status": "503" });
});

test("a call is canceled when its client resets the stream or disconnects", async () => {
  const lost: string[] = [];
  const methods: Methods = new Map([
    [
      `${ECHO}/Watch`,
      bidiStream(same, same, (stream) => {
        stream.call.onCancel(({ message: text }) => lost.push(text));
        stream.write(new Uint8Array());
      }),
    ],
  ]);
  const client = await RawClient.connect((await serve({ methods })).port);
  client.send(headers(1, grpcHeaders("Watch")), headers(3, grpcHeaders("Watch")));
  await client.waitForFrame(({ streamId }) => streamId === 3);
  client.send(rstStream(1));
  await expect.poll(() => lost).toEqual(["context canceled"]);
  client.socket.destroy();
  await expect.poll(() => lost).toHaveLength(2);
});

const get = (id: number, path: string): Buffer => headers(id, httpHeaders("GET", path), true);

test("HTTP requests that are reset at once are never started", async () => {
  // A turn that ends between a request and its reset would start the request.
  stopClock();
  const started = vi.spyOn(Bridge.prototype, "serve");
  const paths: unknown[] = [];
  const { port } = await serve({ fallback: ({ url }, outgoing) => outgoing.end(String(paths.push(url))) });
  const client = await RawClient.connect(port);
  const pairs = Array.from({ length: 200 }, (_, at) => [get(odd(at), "/reset"), rstStream(odd(at))]);
  client.send(...pairs.flat(), get(odd(200), "/wanted"));
  await client.waitForFrame(({ streamId, isLast }) => streamId === odd(200) && isLast);
  expect(paths).toEqual(["/wanted"]);
  expect(started).toHaveBeenCalledOnce();
});

const WAITS = Buffer.concat(Array.from({ length: 1000 }, (_, at) => get(odd(at), "/wait")));

test("connections full of waiting HTTP requests do not lock out another connection", async () => {
  // On a slow machine, the backlog would otherwise last long enough for some requests to get 429.
  stopClock();
  let waiting = 0;
  const events = new EventEmitter();
  const { port } = await serve({
    fallback({ url }, outgoing) {
      if (url !== "/wait") outgoing.end();
      else if (++waiting % 1000 === 0) events.emit("full");
    },
  });
  for (let connections = 0; connections < 2; connections++) {
    (await RawClient.connect(port)).send(WAITS);
    // `expect.poll` would advance the stopped clock.
    await once(events, "full");
  }
  const client = await RawClient.connect(port);
  client.send(get(1, "/health"));
  const response = await client.waitForFrame(({ type }) => type === "headers");
  expect(response.headers.slice(0, 2)).toEqual([":status", "200"]);
});

test("an HTTP request overtakes the backlog of another connection", async () => {
  stopClock();
  const { port } = await serve({ fallback: ({ url }, outgoing) => url === "/wait" || outgoing.end() });
  const greedy = await RawClient.connect(port);
  const client = await RawClient.connect(port);
  await client.roundTrip();
  // oxlint-disable-next-line typescript/unbound-method -- it is called with the right bridge below
  const { serve: start } = Bridge.prototype;
  let started = 0;
  let startedBefore = Number.NaN;
  // Only the start of a request takes time, and it fills a turn of the event loop.
  vi.spyOn(Bridge.prototype, "serve").mockImplementation(function (this: Bridge, socket, address) {
    if (socket.remotePort === client.socket.localPort) startedBefore = started;
    else if (++started === 10) client.send(get(1, "/health"));
    vi.advanceTimersByTime(10);
    start.call(this, socket, address);
  });
  greedy.send(WAITS);
  await client.waitForFrame(({ type }) => type === "headers");
  expect(startedBefore).toBeLessThan(500);
});

test("unread empty messages do not reopen the stream's window", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(headers(1, grpcHeaders("Stuck")));
  client.send(...Array.from({ length: 6 }, () => data(1, Buffer.alloc(10_000), false)));
  await client.roundTrip();
  expect(client.listFrames("windowUpdate", 1)).toEqual([]);
});
