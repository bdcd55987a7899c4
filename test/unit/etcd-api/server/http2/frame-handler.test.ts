/** The frame rules of RFC 9113. Each violation ends the stream or the connection with the specified code. */
import { expect, test } from "vitest";
import { FrameFlag, FrameType, PREFACE, Setting } from "#etcd-api/server/http2/http2.ts";
import {
  block,
  call,
  data,
  frame,
  grpcHeaders,
  headers,
  message,
  rstStream,
  settings,
  uint32,
  windowUpdate,
} from "../support/frames.ts";
import { RawClient } from "../support/raw-client.ts";
import { serve } from "../support/serving.ts";

const open = (streamId: number): Buffer => headers(streamId, grpcHeaders("Chat"));
const whole = (list: readonly string[]): Buffer => headers(1, list, true);

test.each([
  ["SETTINGS on a stream (§6.5)", frame(FrameType.settings, 0, 1), "protocolError"],
  ["SETTINGS of an odd length (§6.5)", frame(FrameType.settings, 0, 0, "00"), "frameSizeError"],
  [
    "a SETTINGS acknowledgement with a payload (§6.5)",
    frame(FrameType.settings, FrameFlag.ack, 0, "000100000000"),
    "frameSizeError",
  ],
  ["SETTINGS_ENABLE_PUSH of 2 (§6.5.2)", settings([Setting.enablePush, 2]), "protocolError"],
  ["a window beyond 2^31-1 (§6.5.2)", settings([Setting.initialWindowSize, 2 ** 31]), "flowControlError"],
  ["a maximum frame size below 2^14 (§6.5.2)", settings([Setting.maxFrameSize, 16_383]), "protocolError"],
  ["a maximum frame size above 2^24-1 (§6.5.2)", settings([Setting.maxFrameSize, 2 ** 24]), "protocolError"],
  ["PING on a stream (§6.7)", frame(FrameType.ping, 0, 1, "0000000000000000"), "protocolError"],
  ["PING of seven bytes (§6.7)", frame(FrameType.ping, 0, 0, "00000000000000"), "frameSizeError"],
  ["GOAWAY on a stream (§6.8)", frame(FrameType.goAway, 0, 1, "0000000000000000"), "protocolError"],
  ["PRIORITY on stream 0 (§6.3)", frame(FrameType.priority, 0, 0, "0000000000"), "protocolError"],
  ["PRIORITY of four bytes (§6.3)", frame(FrameType.priority, 0, 1, "00000000"), "frameSizeError"],
  ["PUSH_PROMISE (§8.4)", frame(FrameType.pushPromise, FrameFlag.endHeaders, 1, "00000002"), "protocolError"],
  ["RST_STREAM on stream 0 (§6.4)", rstStream(0), "protocolError"],
  ["RST_STREAM of an idle stream (§6.4)", rstStream(1), "protocolError"],
  ["RST_STREAM of three bytes (§6.4)", frame(FrameType.rstStream, 0, 1, "000000"), "frameSizeError"],
  ["WINDOW_UPDATE of 0 on the connection (§6.9)", windowUpdate(0, 0), "protocolError"],
  ["WINDOW_UPDATE of an idle stream (§5.1)", windowUpdate(1, 1), "protocolError"],
  ["WINDOW_UPDATE of three bytes (§6.9)", frame(FrameType.windowUpdate, 0, 0, "000001"), "frameSizeError"],
  ["a window that grows beyond 2^31-1 (§6.9.1)", windowUpdate(0, 2 ** 31 - 1), "flowControlError"],
  ["DATA on stream 0 (§6.1)", data(0, Buffer.alloc(1)), "protocolError"],
  ["DATA of an idle stream (§5.1)", data(1, Buffer.alloc(1)), "protocolError"],
  [
    "DATA that is all padding (§6.1)",
    Buffer.concat([open(1), frame(0, FrameFlag.padded, 1, "05 00")]),
    "protocolError",
  ],
  [
    "a frame beyond SETTINGS_MAX_FRAME_SIZE (§4.2)",
    Buffer.from("004001000000000001", "hex"),
    "frameSizeError",
  ],
  ["HEADERS on stream 0 (§6.2)", headers(0, grpcHeaders("Echo")), "protocolError"],
  ["HEADERS on an even stream (§5.1.1)", headers(2, grpcHeaders("Echo")), "protocolError"],
  [
    "HEADERS that are all padding (§6.2)",
    frame(FrameType.headers, FrameFlag.endHeaders | FrameFlag.padded, 1, "02 82"),
    "protocolError",
  ],
  ["HEADERS of a lower stream (§5.1.1)", Buffer.concat([open(5), open(3)]), "streamClosed"],
  [
    "a frame within a header block (§4.3)",
    Buffer.concat([frame(FrameType.headers, 0, 1, "82"), windowUpdate(0, 1)]),
    "protocolError",
  ],
  [
    "DATA within a header block (§4.3)",
    Buffer.concat([frame(FrameType.headers, 0, 1, "82"), data(1, Buffer.alloc(1))]),
    "protocolError",
  ],
  [
    "CONTINUATION of another stream (§6.10)",
    Buffer.concat([frame(FrameType.headers, 0, 1, "82"), frame(FrameType.continuation, 4, 3, "82")]),
    "protocolError",
  ],
  [
    "CONTINUATION without HEADERS (§6.10)",
    frame(FrameType.continuation, FrameFlag.endHeaders, 1, "82"),
    "protocolError",
  ],
  [
    "an invalid header block (§4.3)",
    frame(FrameType.headers, FrameFlag.endHeaders, 1, "c0"),
    "compressionError",
  ],
])("%s ends the connection", async (_what, bytes, code) => {
  const { port } = await serve();
  const client = await RawClient.connect(port);
  client.send(bytes);
  expect((await client.waitForGoAway())[0]).toBe(code);
  // The server still works.
  const next = await RawClient.connect(port);
  next.send(call(1, "Echo"));
  expect(await next.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
});

test.each([
  ["another protocol", Buffer.from("GET / HTTP/1.1\r\n\r\n")],
  ["a frame other than SETTINGS", Buffer.concat([Buffer.from(PREFACE), windowUpdate(0, 1)])],
  ["DATA", Buffer.concat([Buffer.from(PREFACE), data(1, Buffer.alloc(1))])],
  [
    "a SETTINGS acknowledgement",
    Buffer.concat([Buffer.from(PREFACE), frame(FrameType.settings, FrameFlag.ack)]),
  ],
])("a connection that begins with %s is ended (§3.4)", async (_what, hello) => {
  const { port } = await serve();
  expect((await (await RawClient.connect(port, hello)).waitForGoAway())[0]).toBe("protocolError");
});

test.each([
  ["WINDOW_UPDATE of 0 (§6.9)", Buffer.concat([open(1), windowUpdate(1, 0)]), "protocolError"],
  [
    "a window beyond 2^31-1 (§6.9.1)",
    Buffer.concat([open(1), windowUpdate(1, 2 ** 31 - 1)]),
    "flowControlError",
  ],
  [
    "HEADERS in the middle of a body (§8.1)",
    Buffer.concat([open(1), headers(1, ["a", "b"])]),
    "protocolError",
  ],
  [
    "DATA after END_STREAM (§5.1)",
    Buffer.concat([
      headers(1, grpcHeaders("Never")),
      data(1, message(Buffer.alloc(0))),
      data(1, Buffer.alloc(1)),
    ]),
    "streamClosed",
  ],
  [
    "HEADERS after END_STREAM (§5.1)",
    Buffer.concat([call(1, "Never"), headers(1, ["a", "b"], true)]),
    "streamClosed",
  ],
  [
    "a body that is shorter than content-length (§8.1.1)",
    Buffer.concat([
      headers(1, grpcHeaders("Echo", "content-length", "6")),
      data(1, message(Buffer.alloc(0))),
    ]),
    "protocolError",
  ],
  [
    "a missing body despite content-length (§8.1.1)",
    whole(grpcHeaders("Echo", "content-length", "5")),
    "protocolError",
  ],
  ["an upper-case header name (§8.2.1)", whole(grpcHeaders("Echo", "Upper", "1")), "protocolError"],
  ["a Connection header (§8.2.2)", whole(grpcHeaders("Echo", "connection", "close")), "protocolError"],
  ["a missing :path (§8.3.1)", whole([":method", "GET", ":scheme", "http"]), "protocolError"],
])("%s resets only its stream", async (_what, bytes, code) => {
  const { port } = await serve();
  const client = await RawClient.connect(port);
  client.send(bytes, call(3, "Echo"));
  expect(await client.waitForReset(1)).toBe(code);
  expect(await client.waitForTrailers(3)).toMatchObject({ "grpc-status": "0" });
});

test("unknown frames and settings are ignored (§4.1, §6.5.2)", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(
    frame(99, 255, 7, "01"),
    settings([99, 1]),
    frame(FrameType.goAway, 0, 0, "0000000000000000"),
    call(1, "Echo"),
  );
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
});

test("padding and priority fields are skipped (§6.1, §6.2)", async () => {
  const client = await RawClient.connect((await serve()).port);
  const list = block(grpcHeaders("Echo"));
  const padded = Buffer.concat([
    Buffer.from("03 00000000 10".replaceAll(" ", ""), "hex"),
    list,
    Buffer.alloc(3),
  ]);
  const body = Buffer.concat([Buffer.from([4]), message(Buffer.from("hello")), Buffer.alloc(4)]);
  client.send(
    frame(FrameType.headers, FrameFlag.endHeaders | FrameFlag.padded | FrameFlag.priority, 1, padded),
    frame(FrameType.data, FrameFlag.padded | FrameFlag.endStream, 1, body),
  );
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
  expect(client.listFrames("data", 1)[0]?.payload.subarray(5).toString()).toBe("hello");
});

test("a header block may span CONTINUATION frames, and trailers end a body (§6.10, §8.1)", async () => {
  const client = await RawClient.connect((await serve()).port);
  const list = block(grpcHeaders("Echo"));
  client.send(
    frame(FrameType.headers, 0, 1, list.subarray(0, 3)),
    frame(FrameType.continuation, 0, 1, list.subarray(3, 10)),
    frame(FrameType.continuation, FrameFlag.endHeaders, 1, list.subarray(10)),
    data(1, message(Buffer.alloc(3)), false),
    headers(1, ["x-checksum", "1"], true),
  );
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
});

test("PING is acknowledged with the same payload (§6.7)", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(frame(FrameType.ping, 0, 0, "0102030405060708"));
  const answer = await client.waitForFrame(({ type }) => type === "ping");
  expect(answer.payload.toString("hex")).toBe("0102030405060708");
});

test("frames for a stream that was just reset are ignored (§5.1)", async () => {
  const client = await RawClient.connect((await serve()).port);
  // The request is rejected before its body arrives.
  client.send(
    headers(1, grpcHeaders("Nothing")),
    data(1, message(Buffer.alloc(10)), false),
    data(1, Buffer.alloc(5)),
  );
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "12" });
  expect(await client.waitForReset(1)).toBe("noError");
  client.send(call(3, "Echo"), windowUpdate(1, 5), rstStream(1));
  expect(await client.waitForTrailers(3)).toMatchObject({ "grpc-status": "0" });
  expect(client.listFrames("rstStream")).toHaveLength(1);
});

test("DATA on a closed stream is rejected with STREAM_CLOSED", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(call(1, "Echo"));
  await client.waitForTrailers(1);
  client.send(data(1, Buffer.alloc(3)));
  expect(await client.waitForReset(1)).toBe("streamClosed");
});

test("a response never exceeds the stream's flow-control window (§5.2)", async () => {
  const client = await RawClient.connect((await serve()).port);
  const sent = (): number =>
    client.listFrames("data", 1).reduce((sum, { payload }) => sum + payload.length, 0);
  client.send(settings([Setting.initialWindowSize, 10]), headers(1, grpcHeaders("Echo")));
  client.send(data(1, message(Buffer.alloc(16_000, 1)), false), data(1, Buffer.alloc(0)));
  await client.waitForFrame(({ type }) => type === "data");
  await client.roundTrip();
  expect(sent()).toBe(10);
  client.send(windowUpdate(1, 5));
  await client.roundTrip();
  expect(sent()).toBe(15);
  // The setting also changes the windows of open streams, even to negative values.
  client.send(settings([Setting.initialWindowSize, 0]), windowUpdate(1, 10));
  await client.roundTrip();
  expect(sent()).toBe(15);
  client.send(settings([Setting.initialWindowSize, 100_000]));
  expect(await client.waitForTrailers(1)).toMatchObject({ "grpc-status": "0" });
  expect(sent()).toBe(16_005);
});

test("the connection's window limits all streams together (§6.9.1)", async () => {
  const client = await RawClient.connect((await serve()).port);
  const sent = (): number => client.listFrames("data").reduce((sum, { payload }) => sum + payload.length, 0);
  client.send(...[1, 3, 5, 7, 9, 11].map((id) => call(id, "Echo", Buffer.alloc(16_000, 1))));
  await client.waitForFrame(() => sent() >= 65_535);
  await client.roundTrip();
  expect(sent()).toBe(65_535);
  client.send(windowUpdate(0, 100_000));
  await client.waitForTrailers(11);
  expect(sent()).toBe(6 * 16_005);
});

test("a stream that overruns its window is reset with FLOW_CONTROL_ERROR (§6.9)", async () => {
  const { port } = await serve();
  const client = await RawClient.connect(port);
  // The handler reads nothing, so the window is not refilled.
  client.send(headers(1, grpcHeaders("Stuck")));
  client.send(...Array.from({ length: 5 }, () => data(1, message(Buffer.alloc(16_000)), false)));
  expect(await client.waitForReset(1)).toBe("flowControlError");
});

test("responses are split at the client's maximum frame size (§4.2)", async () => {
  const client = await RawClient.connect((await serve()).port);
  client.send(
    settings([Setting.maxFrameSize, 20_000], [Setting.initialWindowSize, 1_000_000]),
    windowUpdate(0, 1_000_000),
  );
  client.send(headers(1, grpcHeaders("Echo")));
  const body = message(Buffer.alloc(50_000, 1));
  client.send(...[0, 1, 2, 3].map((at) => data(1, body.subarray(at * 16_000, (at + 1) * 16_000), at === 3)));
  await client.waitForTrailers(1);
  expect(client.listFrames("data", 1).map(({ payload }) => payload.length)).toEqual([20_000, 20_000, 10_005]);
  expect(uint32(1)).toHaveLength(4);
});
