/** The requests and responses of one call, frame by frame. */
import { gunzipSync, gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { FrameType } from "#etcd-api/server/http2/http2.ts";
import { bidiStream, type Methods, serverStream, unary } from "#etcd-api/server/service.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { ECHO } from "./support/echo.ts";
import { call, data, frame, grpcHeaders, headers, message } from "./support/frames.ts";
import { RawClient } from "./support/raw-client.ts";
import { serve } from "./support/serving.ts";

const same = (bytes: Uint8Array): Uint8Array => bytes;
const NOTHING = Buffer.alloc(0);
const one = message(Buffer.from("one"));

async function connect(methods?: Methods): Promise<RawClient> {
  return RawClient.connect((await serve(methods === undefined ? {} : { methods })).port);
}

test.each([
  ["no message", [headers(1, grpcHeaders("Echo"), true)], "13", "unexpected EOF"],
  ["half a message", [headers(1, grpcHeaders("Echo")), data(1, one.subarray(0, 6))], "13", "unexpected EOF"],
  ["half a prefix", [headers(1, grpcHeaders("Chat")), data(1, one.subarray(0, 3))], "13", "unexpected EOF"],
  [
    "a second message",
    [headers(1, grpcHeaders("Echo")), data(1, Buffer.concat([one, one]))],
    "13",
    "grpc: received a second message, but the method accepts only one",
  ],
  [
    "a compressed message without grpc-encoding",
    [headers(1, grpcHeaders("Echo")), data(1, message(gzipSync("x"), 1))],
    "13",
    "grpc: compressed flag set with identity or empty encoding",
  ],
  [
    "an unknown payload format",
    [headers(1, grpcHeaders("Echo")), data(1, message(NOTHING, 2))],
    "13",
    "grpc: received unexpected payload format 2",
  ],
  [
    "an unknown compression",
    [headers(1, grpcHeaders("Echo", "grpc-encoding", "snappy")), data(1, message(NOTHING, 1))],
    "12",
    'grpc: Decompressor is not installed for grpc-encoding "snappy"',
  ],
  [
    "an expired deadline",
    [headers(1, grpcHeaders("Echo", "grpc-timeout", "0m")), data(1, one)],
    "4",
    "context deadline exceeded",
  ],
  [
    "an invalid deadline",
    [headers(1, grpcHeaders("Echo", "grpc-timeout", "5x")), data(1, one)],
    "13",
    'malformed grpc-timeout: transport: timeout unit is not recognized: "5x"',
  ],
])("a gRPC call with %s fails with grpc-go's status", async (_what, frames, code, text) => {
  const client = await connect();
  client.send(...frames);
  const trailers = await client.waitForTrailers(1);
  expect(trailers).toMatchObject({ "grpc-status": code, "grpc-message": text });
  // A response without messages has its headers and trailers in one block.
  expect(client.listFrames("headers", 1)).toHaveLength(1);
});

test("a gRPC message with invalid gzip data fails with a decompression error", async () => {
  const client = await connect();
  client.send(
    headers(1, grpcHeaders("Echo", "grpc-encoding", "gzip")),
    data(1, message(Buffer.from("no gzip"), 1)),
  );
  expect((await client.waitForTrailers(1))["grpc-message"]).toMatch(
    /^grpc: failed to decompress the received message: /,
  );
});

test("a gRPC response is compressed only if the client both sends and accepts gzip", async () => {
  const client = await connect();
  const body = Buffer.alloc(5000, "x");
  const sendCall = (id: number, ...more: string[]): void =>
    client.send(
      headers(id, grpcHeaders("Echo", "grpc-encoding", "gzip", ...more)),
      data(id, message(gzipSync(body), 1)),
    );
  sendCall(1, "grpc-accept-encoding", "identity,deflate,gzip");
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-encoding": "gzip", "grpc-status": "0" });
  const [packed] = client.listFrames("data", 1);
  expect(packed?.payload[0]).toBe(1);
  expect(gunzipSync(packed?.payload.subarray(5) ?? NOTHING).equals(body)).toBe(true);
  sendCall(3, "grpc-accept-encoding", "identity");
  expect(await client.waitForTrailers(3)).not.toHaveProperty("grpc-encoding");
  expect(client.listFrames("data", 3)[0]?.payload.length).toBe(5005);
});

test("a gRPC response has the content type of its request", async () => {
  const client = await connect();
  const list = grpcHeaders("Echo").with(9, "application/grpc+proto");
  client.send(headers(1, list), data(1, one));
  expect(await client.waitForTrailers(1)).toMatchObject({ "content-type": "application/grpc+proto" });
});

test("an expired deadline notifies both client and handler", async () => {
  stopClock();
  const hasStarted = Promise.withResolvers<void>();
  const reasons: RpcError[] = [];
  const methods: Methods = new Map([
    [
      `${ECHO}/Wait`,
      unary(same, same, (_message, circumstances) => {
        circumstances.onCancel((reason) => reasons.push(reason));
        hasStarted.resolve();
        return new Promise<Uint8Array>(() => {});
      }),
    ],
  ]);
  const client = await connect(methods);
  client.send(headers(1, grpcHeaders("Wait", "grpc-timeout", "30m")), data(1, one));
  await hasStarted.promise;
  vi.advanceTimersByTime(50);
  expect(await client.waitForTrailers(1)).toMatchObject({
    "grpc-status": "4",
    "grpc-message": "context deadline exceeded",
  });
  expect(reasons.map(({ code }) => code)).toEqual([Code.deadlineExceeded]);
});

test("a failed call gets one header block, with its message percent-encoded", async () => {
  const detailed: Methods = new Map([
    [
      `${ECHO}/Detailed`,
      unary(same, same, (): Uint8Array => {
        throw new RpcError(Code.aborted, "naïve\n");
      }),
    ],
  ]);
  const client = await connect(detailed);
  client.send(call(1, "Detailed"));
  expect(await client.waitForTrailers(1)).toEqual({
    ":status": "200",
    "content-type": "application/grpc",
    "grpc-status": "10",
    "grpc-message": "na%C3%AFve%0A",
  });
});

test("a paused gRPC stream delivers nothing until resumed, and delivers its end last", async () => {
  const seen: string[] = [];
  let go: (() => void) | undefined;
  const methods: Methods = new Map([
    [
      `${ECHO}/Slow`,
      bidiStream(same, same, (stream) => {
        stream.onMessage((bytes) => {
          seen.push(Buffer.from(bytes).toString());
          stream.pause();
        });
        stream.onEnd(() => {
          seen.push("end");
          stream.end();
        });
        go = () => stream.resume();
      }),
    ],
  ]);
  const client = await connect(methods);
  client.send(headers(1, grpcHeaders("Slow")), data(1, Buffer.concat([one, message(Buffer.from("two"))])));
  await client.roundTrip();
  expect(seen).toEqual(["one"]);
  go?.();
  // A resumed stream may wait for its client's turn.
  await expect.poll(() => seen, { interval: 1 }).toEqual(["one", "two"]);
  go?.();
  await expect.poll(() => seen, { interval: 1 }).toEqual(["one", "two", "end"]);
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
});

test("a message listener added late gets buffered messages, and its exception fails the call", async () => {
  let listen: (() => void) | undefined;
  const methods: Methods = new Map([
    [
      `${ECHO}/Late`,
      bidiStream(same, same, (stream) => {
        listen = () =>
          stream.onMessage(() => {
            throw new RpcError(Code.failedPrecondition, "too late");
          });
      }),
    ],
  ]);
  const client = await connect(methods);
  client.send(headers(1, grpcHeaders("Late")), data(1, one, false));
  await client.roundTrip();
  listen?.();
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "9", "grpc-message": "too late" });
  // The client had not half-closed the stream.
  expect(await client.waitForReset(1)).toBe("noError");
});

test("client pings that follow sent data do not count as too many pings", async () => {
  let say: (() => void) | undefined;
  const methods: Methods = new Map([
    [
      `${ECHO}/Watch`,
      serverStream(same, same, (bytes, stream) => {
        say = () => void stream.write(bytes);
      }),
    ],
  ]);
  const client = await connect(methods);
  client.send(call(1, "Watch"));
  await client.roundTrip();
  for (let times = 1; times <= 10; times++) {
    say?.();
    await client.waitForFrame(() => client.listFrames("data", 1).length === times);
    client.send(frame(FrameType.ping, 0, 0, "0000000000000001"));
    await client.waitForFrame(() => client.listFrames("ping").length === times);
  }
  expect(client.listFrames("goAway")).toEqual([]);
});

test("a handler's writes have no effect after the client has reset the stream", async () => {
  const done: boolean[] = [];
  let finish: (() => void) | undefined;
  const methods: Methods = new Map([
    [
      `${ECHO}/Watch`,
      serverStream(same, same, (bytes, stream) => {
        finish = () => {
          done.push(stream.write(bytes), stream.call.isCanceled);
          stream.end();
          stream.fail(new RpcError(Code.aborted, "x"));
        };
      }),
    ],
  ]);
  const client = await connect(methods);
  client.send(call(1, "Watch"));
  await expect.poll(() => finish).toBeDefined();
  client.send(frame(FrameType.rstStream, 0, 1, "00000008"));
  await client.roundTrip();
  finish?.();
  await client.roundTrip();
  expect(done).toEqual([true, true]);
  expect(client.listFrames("data")).toEqual([]);
  expect(client.listFrames("headers", 1)).toEqual([]);
});
